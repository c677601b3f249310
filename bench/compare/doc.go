// Command compare measures Redlatch beside other lock libraries, and beside the least that a lock
// could cost: the same scripts without a library around them. `make bench` runs all of it, and
// writes its sections of docs/benchmarks.md and bench/README.md. The raw results are saved after
// each case, and a case that fails does not end the run.
//
// While you make Redlatch faster, this takes 45 s:
//
//	go -C bench run ./compare -cases requests -libraries floor,redlatch
//
// Requests that arrive at random, with a distant replica or in a busy process:
//
//	go -C bench run ./compare -cases latency
//
// The multi-locks behind a slow network have the word sets in their names:
//
//	go -C bench run ./compare -cases sets -libraries redlatch,redislock
//
// Each kind of lock on a cluster takes 5 minutes. The second command records only that table:
//
//	go -C bench run ./compare -cases "fair lock on a cluster" -replicas 1
//	make bench ARGS="-add -cases cluster"
//
// A nested call and a fenced transfer, each with a distant replica:
//
//	go -C bench run ./compare -cases nested,transfer
//
// Whole writes to PostgreSQL and MariaDB take 3 minutes. The second command records only them:
//
//	go -C bench run ./compare -cases "order on MariaDB"
//	make bench ARGS="-add -cases writes"
//
// In a peak and in a flash sale, requests arrive faster than they can be served:
//
//	go -C bench run ./compare -cases overload
//
// This counts the round trips from opening a client to its first lock:
//
//	go -C bench run ./compare -cases start
//
// In the other cases, the libraries work in short turns. Each round gives a ratio of its own.
// The median of these ratios is printed, with its 95 % confidence interval. On a busy machine, only
// the ratios say something, and those of CPU time the most. Less is better, in all their figures.
//
//	-cases WORD,…      only comparisons with one of these words in their names
//	-short             without what takes minutes: overloads, and the fair lock for 256 callers
//	-libraries NAME,…  the first one is what the others are compared with
//	-rounds N          more rounds for a narrower interval
//	-add               with -write: only these rows of the report change, and get their own commit
//	-render ROOT       only write the sections again, from the raw results
//	-profiles FOLDER   CPU, allocation, mutex and block profiles of each comparison; for one library
package main
