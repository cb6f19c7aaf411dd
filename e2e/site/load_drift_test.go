package site

import "fmt"

// driftColumns bounds the columns that driftOf names.
const driftColumns = 20

// driftOf returns a further field of the record with a number. Each field has whole numbers, then
// fractions and then words, for span records each, so that its table's files are rewritten twice.
func driftOf(number, span int) (field, text string, isWord bool) {
	field = fmt.Sprint("drift", number/span/3%driftColumns)
	switch number / span % 3 {
	case 0:
		return field, fmt.Sprint(number), false
	case 1:
		return field, fmt.Sprint(number, ".5"), false
	}
	return field, fmt.Sprint("n", number), true
}
