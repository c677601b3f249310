//go:build !linux

package supervise

// processes returns nothing: outside Linux, listing processes would need another program.
func processes() []proc { return nil }

func adoptOrphans() bool { return false }

func reapOrphans(int) (stop func()) { return func() {} }
