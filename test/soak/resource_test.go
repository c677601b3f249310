//go:build unix

package soak

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// resource is what the locks protect: for each lock a counter, in memory that all processes share.
// No fault reaches it. It finds overlaps without any lock: two owners that are inside together read
// the same count, and one of their updates is lost.
//
// A word has the count in its lower half and the greatest token in its upper half, so that one
// atomic step checks the token and writes, as a resource with a gate must.
type resource struct {
	words []uint64
}

// write is how a write to the resource ended.
type write string

const (
	written   write = "written"
	overwrote write = "overwrote" // somebody else had written since this owner read
	outdated  write = "outdated"  // refused: there was a greater token
	unwritten write = "unwritten" // the owner saw that its hold was lost, and stopped
)

func openResource(dir string) (*resource, error) {
	size := 8 * len(names)
	file, err := os.OpenFile(filepath.Join(dir, "resource"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if err := file.Truncate(int64(size)); err != nil {
		return nil, err
	}
	memory, err := syscall.Mmap(int(file.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map the resource: %w", err)
	}
	return &resource{unsafe.Slice((*uint64)(unsafe.Pointer(&memory[0])), size/8)}, nil
}

// read returns the count, and makes the token known. It is false for a token that is too old.
func (r *resource) read(lock int, token int64) (count uint32, admitted bool) {
	for {
		word := atomic.LoadUint64(&r.words[lock])
		newest := int64(word >> 32)
		if token == 0 || token == newest {
			return uint32(word), true
		}
		if token < newest {
			return 0, false
		}
		if atomic.CompareAndSwapUint64(&r.words[lock], word, uint64(token)<<32|word&(1<<32-1)) {
			return uint32(word), true
		}
	}
}

// write stores the count that follows the one that was read.
func (r *resource) write(lock int, token int64, read uint32) write {
	for {
		word := atomic.LoadUint64(&r.words[lock])
		if token > 0 && token < int64(word>>32) {
			return outdated
		}
		if !atomic.CompareAndSwapUint64(&r.words[lock], word, word&^(1<<32-1)|uint64(read+1)) {
			continue
		}
		if word&(1<<32-1) != uint64(read) {
			return overwrote
		}
		return written
	}
}

// newest is the greatest token that a lock has shown.
func (r *resource) newest(lock int) int64 { return int64(atomic.LoadUint64(&r.words[lock]) >> 32) }
