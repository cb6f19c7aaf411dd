package lineparse

import (
	"bytes"
	"fmt"
	"strings"
)

// decimalMark is the value of the property of that name.
type decimalMark string

const (
	markAuto  decimalMark = "auto"
	markPoint decimalMark = "point"
	markComma decimalMark = "comma"
)

func readDecimalMark(c *config) decimalMark {
	mark := decimalMark(strings.ToLower(strings.TrimSpace(c.String("decimalMark"))))
	if mark != markAuto && mark != markPoint && mark != markComma {
		c.Fail("decimalMark", "write auto, point or comma")
	}
	return mark
}

// localNumbers reads the decimal commas of one CSV column.
type localNumbers struct {
	hasCommas bool // it had a value that only a decimal comma explains
	buf       []byte
}

// convert returns text with a decimal point and no thousands points, if it is a number with a decimal comma.
// Without a setting, that needs a declared float, or semicolons: spreadsheets write those because of the commas.
func (n *localNumbers) convert(f *field, text []byte, mark decimalMark, delimiter string) ([]byte, error) {
	isNumber := f.typ == typeAuto || f.typ == typeInt || f.typ == typeFloat
	if !isNumber || mark == markPoint || mark == markAuto && delimiter != ";" && f.typ != typeFloat {
		return text, nil
	}
	number := bytes.Trim(text, " ")
	whole, fraction, hasComma := bytes.Cut(number, []byte(","))
	digits := bytes.TrimPrefix(whole, []byte("-"))
	grouped := isGrouped(digits)
	if !grouped && (!hasComma || !isDigits(digits)) || hasComma && !isDigits(fraction) || f.typ == typeAuto && isIdentifier(f.name) {
		return text, nil
	}
	if mark == markAuto {
		switch {
		case !hasComma && n.hasCommas:
			return nil, fmt.Errorf("%s has decimal commas, and now a point that may separate thousands; set decimalMark", f.name)
		case !hasComma:
			return text, nil
		case len(fraction) != 3 || len(digits) > 3 || digits[0] == '0':
			n.hasCommas = true
		case n.hasCommas:
		case f.typ == typeAuto:
			return text, nil
		default:
			return nil, fmt.Errorf("the comma in %s may mark decimals or separate thousands; set decimalMark", f.name)
		}
	}
	n.buf = n.buf[:0]
	for _, c := range number {
		if c == ',' {
			n.buf = append(n.buf, '.')
		} else if c != '.' {
			n.buf = append(n.buf, c)
		}
	}
	if f.typ == typeAuto && !isPlainNumber(n.buf) { // text keeps its own spelling
		return text, nil
	}
	return n.buf, nil
}

func isDigits(text []byte) bool { return len(text) > 0 && leadingDigits(view(text)) == len(text) }

// isGrouped reports whether text is like 1.234.567.
func isGrouped(text []byte) bool {
	n := leadingDigits(view(text))
	if n == 0 || n > 3 || n == len(text) || text[0] == '0' {
		return false
	}
	for rest := text[n:]; len(rest) > 0; rest = rest[4:] {
		if rest[0] != '.' || leadingDigits(view(rest[1:])) != 3 {
			return false
		}
	}
	return true
}
