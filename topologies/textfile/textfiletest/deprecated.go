// Package textfiletest keeps released names working; the code is in internal/text/textfile/textfiletest.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package textfiletest

import "github.com/sluicehq/sluice/internal/text/textfile/textfiletest"

func Saved(text string) map[string][]byte { return textfiletest.Saved(text) }
