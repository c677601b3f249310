//go:build unix && !linux

package supervise

import "os"

func (mark) passOn() (stop func()) { return func() {} }

func (mark) isOn(int) bool { return false }

func ownProgram() (string, error) { return os.Executable() }

func ownName() string { return "" }
