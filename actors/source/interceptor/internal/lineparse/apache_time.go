package lineparse

import (
	"fmt"
	"strings"
)

// timePart is a piece of a time: its SimpleDateFormat pattern, and a shortest text.
type timePart struct{ pattern, example string }

// strftime has the conversions that %{...}t may use, and Apache's two for a fraction.
var strftime = map[string]timePart{
	"Y": {"yyyy", "2006"}, "y": {"yy", "06"}, "m": {"MM", "01"}, "b": {"MMM", "Jan"}, "h": {"MMM", "Jan"}, "B": {"MMMM", "May"},
	"d": {"dd", "02"}, "e": {"dd", " 2"}, "j": {"DDD", "002"}, "a": {"EEE", "Mon"}, "A": {"EEEE", "Monday"},
	"H": {"HH", "15"}, "I": {"hh", "03"}, "p": {"a", "PM"}, "M": {"mm", "04"}, "S": {"ss", "05"}, "z": {"Z", "-0700"}, "Z": {"z", "UTC"},
	"F": {"yyyy-MM-dd", "2006-01-02"}, "D": {"MM/dd/yy", "01/02/06"}, "T": {"HH:mm:ss", "15:04:05"}, "R": {"HH:mm", "15:04"},
	"msec_frac": {"SSS", "000"}, "usec_frac": {"SSSSSS", "000000"},
}

var apacheUnits = map[string]string{"sec": "seconds", "%s": "seconds", "msec": "millis", "usec": "micros"}

// apacheTimes adds the %t directives of a format to its template. Those in a row are one time,
// as in %{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t.
type apacheTimes struct {
	config   *config
	template *template
	count    int
	// open is the last time that has a pattern, and so may go on.
	open    *variable
	pattern string
}

func (a *apacheTimes) add(argument string) (err error) {
	argument = strings.TrimPrefix(strings.TrimPrefix(argument, "begin:"), "end:")
	t := a.template
	if argument == "" || argument == "begin" || argument == "end" {
		t.addLiteral("[")
		a.start().example = commonLogTime
		t.addLiteral("]")
		return nil
	}
	if unit, ok := apacheUnits[argument]; ok {
		v := a.start()
		v.shape = shapeWord
		v.clock, err = a.config.newClock(unit)
		return err
	}
	part, err := translateStrftime(argument)
	if err != nil {
		return err
	}
	// A second date is a second time.
	if v := a.open; v == nil || v != t.variables[len(t.variables)-1] || strings.Contains(a.pattern, "dd") && strings.Contains(part.pattern, "dd") {
		a.open, a.pattern = a.start(), ""
	}
	v := a.open
	a.pattern += quoteLetters(string(v.until)) + part.pattern
	v.example += string(v.until) + part.example
	v.until = nil
	// A pattern without a date so far is refused here, and its field stays text.
	if made, err := a.config.newClock(a.pattern); err == nil {
		v.clock = made
	}
	return nil
}

// start adds a time: time, then time_2 and so on.
func (a *apacheTimes) start() *variable {
	name := "time"
	if a.count++; a.count > 1 {
		name = fmt.Sprint("time_", a.count)
	}
	a.template.add(variable{field: field{name: name, typ: typeTime}, shape: shapeTime})
	return a.template.variables[len(a.template.variables)-1]
}

func translateStrftime(text string) (whole timePart, err error) {
	if strings.HasSuffix(text, "_frac") && strftime[text].pattern != "" {
		return strftime[text], nil
	}
	for {
		literal, rest, found := strings.Cut(text, "%")
		whole.pattern += quoteLetters(literal)
		whole.example += literal
		if !found {
			return whole, nil
		}
		letter := rest[:min(1, len(rest))]
		part, ok := strftime[letter]
		if !ok {
			return whole, fmt.Errorf("the conversion %%%s is not supported; write %%{NAME}n in place of the directive to read it as text", letter)
		}
		whole.pattern += part.pattern
		whole.example += part.example
		text = rest[1:]
	}
}

// quoteLetters makes a literal of a SimpleDateFormat pattern.
func quoteLetters(literal string) string {
	if literal == "" {
		return ""
	}
	return "'" + strings.ReplaceAll(literal, "'", "''") + "'"
}
