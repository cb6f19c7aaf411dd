// Package charsets keeps released names working; the code is in internal/java/charsets.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package charsets

import "github.com/sluicehq/sluice/internal/java/charsets"

type Charset = charsets.Charset

const Common = charsets.Common

func Default() *Charset { return charsets.Default() }

func SetDefault(c *Charset) { charsets.SetDefault(c) }

func Lookup(name string) (*Charset, error) { return charsets.Lookup(name) }

func Names() []string { return charsets.Names() }
