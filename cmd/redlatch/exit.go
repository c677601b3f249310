package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// The program's own exit codes. Most are from sysexits.h, so few commands under "run" use the same.
const (
	exitFailed      = 1   // demo: the lock did not work; inspect and others: there is no such lock
	exitFaulty      = 2   // doctor: locks do not work, or do not protect
	exitUsage       = 64  // EX_USAGE
	exitUnavailable = 69  // EX_UNAVAILABLE
	exitNotAcquired = 75  // EX_TEMPFAIL: trying later can help
	exitLost        = 76  // EX_PROTOCOL: the lock ended before the command, or before its release
	exitNotRunnable = 126 // as in shells
	exitNotFound    = 127 // as in shells
	exitSignalled   = 128 // plus the number of the signal
)

const exitCodesHelp = `Exit codes:
  0      all is well; for "run": the command's own exit code 0
  1      inspect: no holder, no permit of an expirable semaphore, no fair queue
         unlock, fair drop: nothing was changed
         demo: the lock did not work, or no worker got it
         doctor: there is a warning; with --lock: Java was not seen
  2      doctor: there is an error; with --lock: Java takes another lock
  64     wrong arguments; also a damaged ticket, or --permits that is not the
         semaphore's total
  69     the server (for demo --java: the JVM) can't be reached, or refuses
  75     run, acquire: the lock was not acquired; ls: there was not enough time
  76     run: the lock ended before the command; the command was stopped, or ran
         on without the lock
         release, extend, run --ticket: the ticket holds nothing any more
  126    run: the command can't be executed
  127    run: the command was not found
  128+n  signal n ended the command under "run", or redlatch itself
All others are the exit code of the command under "run".`

// exitError is an error with an exit code. If err is nil, nothing is written to stderr.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// exit adds an exit code to an error that has none. nil stays nil.
func exit(code int, err error) error {
	var coded *exitError
	if err == nil || errors.As(err, &coded) {
		return err
	}
	return &exitError{code, err}
}

func usagef(format string, args ...any) error {
	return &exitError{exitUsage, fmt.Errorf(format, args...)}
}

// codeOf returns the exit code of an error. Those without one come from the parsing of the command
// line.
func codeOf(err error) int {
	var coded *exitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &coded):
		return coded.code
	default:
		return exitUsage
	}
}

// joinedLines is the length up to which a text counts as joined errors and becomes one line. A
// longer one is the output of a build tool.
const joinedLines = 4

// withFlags says in flags what the library says in fields of a configuration. The tests compare
// each line with an error of the library.
var withFlags = strings.NewReplacer(
	"describe the servers by config.Cluster", "add --cluster, or use clusterServersConfig in the file of --config",
	"describe the servers by config.Sentinel", "add --sentinel NAME",
	"describe it by config.Single, or its sentinels by config.Sentinel", "leave out --cluster, or name its sentinels with --sentinel",
	"set Password, and Username where it knows several", "use --password-file or $"+envPassword+", and --username if it knows several",
	"check Username and Password", "check --username and --password-file or $"+envPassword,
	"check SentinelUsername and SentinelPassword", "check the user and the password in --redis or --config",
	"check TLS.RootCAs", "name its file with --tls-ca",
	"check TLS.Certificates", "use --tls-cert and --tls-key",
	"use codec.UUIDBefore42 or UUIDSince42", "use --key-type uuid-before-4.2 or uuid-since-4.2",
	"check Database", "check --database",
	"set TLS.ServerName to one of these", "name one of these with --tls-server-name",
)

// message returns the line for stderr; empty means none.
func message(err error) string {
	var coded *exitError
	if errors.As(err, &coded) && coded.err == nil {
		return ""
	}
	text := withFlags.Replace(strings.TrimSpace(err.Error()))
	if strings.Count(text, "\n") < joinedLines {
		text = strings.ReplaceAll(text, "\n", "; ")
	}
	for _, prefix := range []string{"redlatch: ", "javaagent: "} {
		text = strings.TrimPrefix(text, prefix)
	}
	if coded == nil { // an error of cobra
		text += "; see redlatch --help"
	}
	lines := strings.Split("redlatch: "+text, "\n")
	for i := range lines {
		lines[i] = printable.Line(lines[i])
	}
	return strings.Join(lines, "\n")
}

// failure adds the exit code to an error of the library.
func failure(err error) error {
	if errors.Is(err, redlatch.ErrBadName) {
		return exit(exitUsage, err)
	}
	return exit(exitUnavailable, err)
}

// trimmed removes the operation and the name from an error, for a sentence that already has them.
func trimmed(err error) error {
	var named *redlatch.Error
	if errors.As(err, &named) {
		return named.Err
	}
	return err
}
