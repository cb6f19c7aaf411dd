//go:build !linux

package spooldir

import "os"

func leaseWriters(*os.File) writers { return writersUnknown }

// writerWatch knows nothing where there is no inotify.
type writerWatch struct{}

func newWriterWatch(func(string) bool) *writerWatch { return &writerWatch{} }

func (*writerWatch) add(string)        {}
func (*writerWatch) of(string) writers { return writersUnknown }
func (*writerWatch) close()            {}
