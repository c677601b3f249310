package sqltest

import "syscall"

// endWithParent lets a process end also when this program panics or is killed.
func endWithParent(attr *syscall.SysProcAttr, signal syscall.Signal) { attr.Pdeathsig = signal }
