package javalib

import (
	_ "embed"
	"fmt"
	"strings"
	"sync/atomic"
)

//go:embed names.txt
var table string

// Names are the words of a locale's dates. Days begin with Sunday.
type Names struct {
	ShortDays, Days     [7]string
	ShortMonths, Months [12]string
	// MonthsInDate are short, in the grammatical form that goes with a day.
	MonthsInDate [12]string
	AmPm         [2]string
}

// LookupLocale returns the names for the values of user.language and user.country.
func LookupLocale(language, country string) (*Names, error) {
	language = strings.ToLower(language)
	_, line, found := strings.Cut(table, "\n"+language+"_"+strings.ToUpper(country)+"=")
	if !found {
		_, line, found = strings.Cut(table, "\n"+language+"=")
	}
	if !found {
		return nil, fmt.Errorf("unknown language %q; use a code such as de or zh", language)
	}
	if line, _, _ = strings.Cut(line, "\n"); line == "-" {
		return nil, fmt.Errorf("the digits or the calendar of %q are not supported", language)
	}
	n, words := new(Names), strings.Split(line, "|")
	for _, field := range [][]string{n.ShortDays[:], n.Days[:], n.ShortMonths[:], n.Months[:], n.MonthsInDate[:], n.AmPm[:]} {
		words = words[copy(field, words):]
	}
	return n, nil
}

var processDefault atomic.Pointer[Names]

// DefaultLocale returns the names that path escapes use: English until [SetDefault] is called.
func DefaultLocale() *Names {
	if processDefault.Load() == nil {
		english, _ := LookupLocale("en", "") // always there
		processDefault.CompareAndSwap(nil, english)
	}
	return processDefault.Load()
}

// SetDefaultLocale changes [Default].
func SetDefaultLocale(n *Names) { processDefault.Store(n) }
