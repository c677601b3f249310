package semaphore_test

import (
	"testing"

	"github.com/redlatch/redlatch/internal/testkit/locktest"
)

func TestContract(t *testing.T) {
	t.Parallel()
	locktest.Run(t, locktest.Permit, locktest.RedisServer)
}

// The plain lock runs beside the permit, so that the two are held to the same promises.
func TestContractInAnOutage(t *testing.T) {
	t.Parallel()
	locktest.RunOutages(t, locktest.Permit)
	locktest.RunOutages(t, locktest.Plain)
}
