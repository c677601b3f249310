// Command redlatch says who holds a lock and who waits, frees locks, and runs commands under a
// lock.
//
//	redlatch ls                list the locks
//	redlatch inspect NAME      say who holds a lock, who waits, and what to do
//	redlatch top               watch all locks
//	redlatch watch NAME        show what happens to a lock
//	redlatch unlock NAME       free a lock, no matter who holds it
//	redlatch fair drop NAME …  remove a dead waiter from the queue of a fair lock
//	redlatch doctor            find what makes locks unsafe or slow here
//	redlatch run NAME -- CMD   take the lock, run the command, release
//	redlatch acquire NAME …    take the lock for a lease, and print a ticket
//	redlatch extend TICKET …   keep the lock of a ticket for longer
//	redlatch release TICKET    free the lock of a ticket
//	redlatch demo              show workers that use one lock, live in the terminal
//	redlatch scripts           list the Lua scripts
//	redlatch version           say what this program was built from
//
// "redlatch help" explains more, such as the exit codes.
package main

import (
	"context"
	"os"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/cli"
)

func main() {
	cli.HidePasswords()
	os.Exit(execute(context.Background(), os.Args[1:], cli.ProcessStdio()))
}
