package lineparse

import (
	"bytes"
	"strconv"
	"strings"
)

// listSuffix makes the name of the field that keeps such a list.
const listSuffix = "_all"

// isUpstream reports whether a field is likely one of nginx's upstream variables. The short names
// are those of the log format in nginx's guide.
func isUpstream(name string) bool {
	return strings.Contains(strings.ToLower(name), "upstream") || name == "urt" || name == "uct" || name == "uht"
}

// upstreamList writes one number for the list that nginx logs after a retry ("0.1, 0.2") or an internal
// redirect ("0.1 : 0.2"): the last status, or else the sum. A try without a value is "-".
func (w *writer) upstreamList(f *field, text []byte) bool {
	if !isUpstream(f.name) {
		return false
	}
	lastOnly := strings.Contains(strings.ToLower(f.name), "status")
	var sum float64
	decimals, found := 0, false
	for group := range bytes.SplitSeq(text, []byte(" : ")) {
		for item := range bytes.SplitSeq(group, []byte(", ")) {
			if string(item) == "-" {
				continue
			}
			_, fraction, _ := bytes.Cut(item, []byte("."))
			if !isPlainNumber(item) || f.typ == typeInt && len(fraction) > 0 {
				return false
			}
			if lastOnly {
				sum = 0
			}
			x, _ := strconv.ParseFloat(view(item), 64) // it is a plain number
			sum += x
			decimals = max(decimals, len(fraction))
			found = true
		}
	}
	if f.typ == typeFloat {
		decimals = max(decimals, 1)
	}
	if found {
		w.buf = strconv.AppendFloat(w.buf, sum, 'f', decimals, 64)
	} else {
		w.buf = append(w.buf, "null"...)
	}
	w.extra = appendString(append(w.extra, ','), []byte(f.name))
	w.extra = append(w.extra[:len(w.extra)-1], listSuffix+`":`...)
	w.extra = appendString(w.extra, text)
	return true
}
