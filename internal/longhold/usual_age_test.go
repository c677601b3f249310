package longhold

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/luacall"
)

func TestUsualAgeIsWhatTwoRecentHoldsHaveReached(t *testing.T) {
	t.Parallel()
	var ended endedHolds
	ended.add(20*time.Minute, 0)
	assert.Zero(t, ended.usualAge(0), "one hold may have hung")
	ended.add(time.Minute, 0)
	ended.add(5*time.Minute, 0)
	assert.Equal(t, 5*time.Minute, ended.usualAge(clock.Instant(69*time.Minute)))
	assert.Zero(t, ended.usualAge(clock.Instant(70*time.Minute)))
	for range maxEndedHolds {
		ended.add(40*time.Second, 0)
	}
	assert.Equal(t, 40*time.Second, ended.usualAge(0))
	assert.Len(t, ended, maxEndedHolds)
}

func TestHoldContinuesOnlyIfItsRecordHasAgedWithTheClock(t *testing.T) {
	t.Parallel()
	first := oldestHolder{holder: "a:7", Record: luacall.Record{Age: 30 * time.Second}}
	for age, continues := range map[time.Duration]bool{10 * time.Second: false, 40 * time.Second: false, 148 * time.Second: true} {
		later := oldestHolder{holder: "a:7", Record: luacall.Record{Age: age}, readAt: clock.Instant(2 * time.Minute)}
		assert.Equal(t, continues, first.continuesAs(&later), age)
	}
}
