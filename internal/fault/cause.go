package fault

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/redis/rueidis"
)

// conditions say what has happened to one call.
var conditions = []error{
	ErrNotAcquired, ErrNotHeld, ErrLost, ErrClosed, ErrUnavailable, ErrRefused, ErrNotReplicated, ErrReentry,
	ErrWrongType, ErrBadName, ErrPending, ErrNotStarted, ErrUnreleased, ErrBadTicket, ErrTicketSpent, ErrExceedsTotal,
	ErrWaitExpired,
}

// EndOf returns the end of a caller's context as an error that is both its Err and its cause. The
// cause can be the error of another call, as under an errgroup or a lost hold. So it passes on its
// text and the caller's own errors, but none of the conditions.
//
// closed says that the call's own client takes no more calls. Then a cause of ErrClosed is true of
// this call, too.
func EndOf(ctx context.Context, closed bool) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if cause == nil || errors.Is(cause, err) {
		return err
	}
	err = fmt.Errorf("%w: %w", err, &foreign{cause})
	if closed && errors.Is(cause, ErrClosed) {
		return Marked(err, ErrClosed)
	}
	return err
}

// foreign is the cause of a context. It has no Unwrap, by which errors.Is would find a condition.
type foreign struct{ cause error }

func (e *foreign) Error() string { return e.cause.Error() }

func (e *foreign) Is(target error) bool {
	return !slices.Contains(conditions, target) && errors.Is(e.cause, target)
}

// As hides the errors by which the layers above would tell what a server has said to this call.
func (e *foreign) As(target any) bool {
	t := reflect.TypeOf(target)
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	module, _, _ := strings.Cut(reflect.TypeFor[foreign]().PkgPath(), "/internal/")
	ours := strings.HasPrefix(t.PkgPath()+"/", module+"/") || t.PkgPath() == reflect.TypeFor[rueidis.RedisError]().PkgPath()
	return !ours && errors.As(e.cause, target)
}
