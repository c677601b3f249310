// Java is a Go service beside a Java service on one lock. Both count orders in one file: they read
// the number, add one, and write it. Without the lock, some orders would get lost.
//
//	make example
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/rlock"
)

func main() {
	if err := run(context.Background(), os.Getenv("REDIS_URL"), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println("Go has counted 1000 orders")
}

func run(ctx context.Context, redis, file string) error {
	client, err := redlatch.Open(ctx, config.Config{Servers: config.Single(redis)})
	if err != nil {
		return err
	}
	defer client.Close()
	lock := rlock.New(client, "lock:orders")
	for range 1000 {
		if err := redlatch.Run(ctx, lock, func(context.Context) error { return count(file) }); err != nil {
			return err
		}
	}
	return nil
}

func count(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	number, err := strconv.Atoi(string(text))
	if err != nil {
		return err
	}
	return os.WriteFile(file, strconv.AppendInt(nil, int64(number+1), 10), 0o600)
}
