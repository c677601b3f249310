//go:build unix && !linux

package supervise

import "os"

func (mark) passToChildren() (stop func()) { return func() {} }

func (mark) isInheritedBy(int) bool { return false }

func ownProgram() (string, error) { return os.Executable() }

func ownName() string { return "" }
