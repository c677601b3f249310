package fault

import "errors"

// ErrNotCancelled marks the error of a step that no context can cancel, such as a commit. That
// error means the same whether or not a MaxHold has cancelled the step's context meanwhile.
var ErrNotCancelled = errors.New("the step was not cancelled")
