package longhold

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/session"
)

// maxRecordsRead bounds the pipeline of one call of ReadRecords.
const maxRecordsRead = 1000

// ReadRecords returns one Record for each of the given holders of the lock or semaphore at key. The
// caller must pass only current holders, because a record can outlast its hold. ReadRecords makes a
// single attempt, and a failure gives the zero Record.
func ReadRecords(ctx context.Context, s *session.Session, key string, holders []string) []luacall.Record {
	records := make([]luacall.Record, len(holders))
	if len(holders) == 0 {
		return records
	}
	holders = holders[:min(len(holders), maxRecordsRead)]
	calls := make([]luacall.Call[string], 0, 2*len(holders))
	for _, holder := range holders {
		value, ttl := luacall.ReadRecord(luacall.RecordKey(key, holder))
		calls = append(calls, value, ttl)
	}
	results := runCommands(ctx, s, calls)
	for i := range holders {
		ttl, _ := time.ParseDuration(results[2*i+1].Value + "ms") // 0 after a failure, which means no record
		records[i] = luacall.ParseRecord(results[2*i].Value, ttl)
	}
	return records
}
