// Package puterr holds the errors with which a channel refuses a batch, so that
// the sources' api can name them without importing the channel and its store.
package puterr

import "errors"

var (
	// ErrFull is channel.ErrFull and api.ErrChannelFull.
	ErrFull = errors.New("channel full")
	// ErrTooLarge is channel.ErrTooLarge and api.ErrBatchTooLarge.
	ErrTooLarge = errors.New("batch larger than the channel's capacity")
)
