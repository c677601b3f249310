package locks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMinReplicasToWriteIsAdvisedOnlyWithAReplicaToSpare(t *testing.T) {
	const on = "\r\nmin_slaves_good_slaves:1"
	for said, advice := range map[string]string{
		"connected_slaves:0":      "",
		"connected_slaves:1":      "",
		"connected_slaves:2":      "min-replicas-to-write to 1",
		"connected_slaves:1" + on: "min-replicas-to-write to 0",
		"connected_slaves:2" + on: "",
	} {
		found, matters := checkCutOff(vitals{info: infoOf(said)})
		require.Equal(t, advice != "", matters, said)
		require.Contains(t, found.Advice, advice, said)
	}
}
