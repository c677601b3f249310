package acquire

import (
	"errors"
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
)

// Options collects the effects of a call's options. Each redlatch.AcquireOption is a function that
// modifies an Options.
type Options struct {
	Params
	// Defaults lists the default parameters that redlatch.With wrappers have added. The defaults of
	// the outermost wrapper come last, and take precedence.
	Defaults []Params
	errs     []error // the errors that were passed to AddError
}

// AddError records that an option is invalid. ParseOptions then returns err, and the call fails.
func (o *Options) AddError(err error) { o.errs = append(o.errs, err) }

// ParseOptions applies the options of one acquisition, and returns its parameters, with Owner still
// unset. wait is the wait limit to use if there is no WithWait option. The returned error joins the
// errors of all invalid options.
func ParseOptions[Option ~func(*Options)](opts []Option, wait time.Duration) (Params, error) {
	if len(opts) == 0 {
		return Params{Wait: wait}, nil
	}
	o := Options{Params: Params{Wait: wait}}
	for _, opt := range opts {
		if opt == nil {
			o.AddError(fault.ErrNilOption)
			continue
		}
		opt(&o)
	}
	if o.Lease > 0 && o.MaxHold > 0 {
		o.AddError(errors.New("WithMaxHold limits the watchdog, but WithLease disables it; use only one of them"))
	}
	for _, defaults := range slices.Backward(o.Defaults) {
		o.Params = o.OrDefault(defaults)
	}
	return o.Params, errors.Join(o.errs...)
}
