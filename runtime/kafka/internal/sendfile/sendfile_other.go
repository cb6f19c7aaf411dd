//go:build !linux

package sendfile

import "errors"

const supported = false

// LimitUnsent does nothing: there is no Socket on this system.
func (*Socket) LimitUnsent(int) {}

// Write fails: there is no Socket on this system.
func Write(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func (*Socket) queued() bool { return false }
