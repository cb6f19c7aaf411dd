// Package javalocale keeps released names working; the code is in internal/java/javalocale.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package javalocale

import "github.com/sluicehq/sluice/internal/java/javalocale"

type Names = javalocale.Names

func Lookup(language, country string) (*Names, error) { return javalocale.Lookup(language, country) }

func Default() *Names { return javalocale.Default() }

func SetDefault(n *Names) { javalocale.SetDefault(n) }
