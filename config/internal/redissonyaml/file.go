package redissonyaml

import (
	"time"

	"github.com/redlatch/redlatch/config/internal/javafile"
)

// File has the settings of one redisson.yaml. A setting that the file does not have is zero.
type File struct {
	// Kind is the name of the section that names the servers, such as singleServerConfig. If the
	// file does not have exactly one such section, Kind is empty, and the reader ignores the rest
	// of the file.
	Kind       string
	Section    javafile.Position // where that section is
	Addresses  []Setting[string] // with masterSlaveServersConfig, the master is the first
	MasterName Setting[string]

	Username, Password                 Setting[string]
	SentinelUsername, SentinelPassword Setting[string]
	EmptyPassword                      bool // there is a password, and it is empty
	HiddenLogIn                        bool // only the Java service can read the log-in
	Database                           Setting[int]
	ClientName                         Setting[string]
	TLS                                TLS

	NameMapper NameMapper
	Codec      string // the Java class

	NATMap                Setting[map[string]string] // host:port to host:port, or host to host
	ScanInterval          Setting[time.Duration]
	DNSMonitoringInterval Setting[time.Duration] // negative: off

	LockWatchdogTimeout     Setting[time.Duration]
	LockWatchdogBatchSize   Setting[int]
	FairLockWaitTimeout     Setting[time.Duration]
	CheckLockSyncedSlaves   Setting[bool]
	SlavesSyncTimeout       Setting[time.Duration]
	ShardedSubscriptionMode Setting[string] // as it is written

	LazyInitialization Setting[bool]

	Timeout        Setting[time.Duration]
	ConnectTimeout Setting[time.Duration]
	RetryAttempts  Setting[int]
	RetryDelay     Setting[Delay]
}

// Setting is a value and its position in the file.
type Setting[T any] struct {
	javafile.Position
	Value T
}

// Delay is the pause before a retry: it grows from Min to Max.
type Delay struct{ Min, Max time.Duration }

// The values of TLS.Verification.
const (
	VerifyNothing = "NONE"    // trust any server
	VerifyCA      = "CA_ONLY" // check who signed the certificate, but not the name of the host
	VerifyAll     = "STRICT"
)

// TLS has the ssl settings. Redisson ignores them if the scheme of the address is without TLS.
type TLS struct {
	Verification string             // one of the constants above, or "" for the default, VerifyAll
	Versions     []uint16           // as crypto/tls numbers them; empty for the default
	Warnings     []javafile.Warning // about keys that matter only if TLS is used
}
