package acquire

import (
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// Options is what a redlatch.AcquireOption changes.
type Options struct {
	Terms
	Defaults []Terms // of redlatch.With, the outermost last
	errs     []error
}

// Refuse makes the call fail with err.
func (o *Options) Refuse(err error) { o.errs = append(o.errs, err) }

// Resolve reads the options of one acquisition. wait is the limit without WithWait. The terms have
// no owner yet. The error says everything that is wrong.
func Resolve[Option ~func(*Options)](opts []Option, wait time.Duration) (Terms, error) {
	if len(opts) == 0 {
		return Terms{Wait: wait}, nil
	}
	o := Options{Terms: Terms{Wait: wait}}
	for _, opt := range opts {
		if opt == nil {
			o.Refuse(fault.ErrNilOption)
			continue
		}
		opt(&o)
	}
	if o.Lease > 0 && o.MaxHold > 0 {
		o.Refuse(errors.New("WithMaxHold bounds the watchdog and WithLease has none; use one of them"))
	}
	for _, d := range slices.Backward(o.Defaults) {
		o.Terms = o.OrDefault(d)
	}
	return o.Terms, errors.Join(o.errs...)
}
