package charsets

import "sync/atomic"

var processDefault atomic.Pointer[Charset]

// Default is what a JVM's file.encoding is to Flume: the set of the components that
// cannot name one. It is UTF-8 until [SetDefault] is called.
func Default() *Charset {
	if c := processDefault.Load(); c != nil {
		return c
	}
	utf8, _ := Lookup("") // always there
	return utf8
}

// SetDefault changes [Default] for the components that are made afterwards.
func SetDefault(c *Charset) { processDefault.Store(c) }
