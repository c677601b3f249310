package acquire

import (
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// Options is what a redlatch.AcquireOption changes.
type Options struct {
	Params
	Defaults []Params // of redlatch.With, the outermost last
	errs     []error
}

// Refuse makes the call fail with err.
func (o *Options) Refuse(err error) { o.errs = append(o.errs, err) }

// Resolve reads the options of one acquisition. wait is the limit without WithWait. The terms have
// no owner yet. The error says everything that is wrong.
func Parse[Option ~func(*Options)](opts []Option, wait time.Duration) (Params, error) {
	if len(opts) == 0 {
		return Params{Wait: wait}, nil
	}
	o := Options{Params: Params{Wait: wait}}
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
		o.Params = o.OrDefault(d)
	}
	return o.Params, errors.Join(o.errs...)
}
