//go:build unix && !linux

package sqltest

import "syscall"

// endWithParent has no counterpart outside Linux.
func endWithParent(*syscall.SysProcAttr, syscall.Signal) {}
