package spooldir_test

import (
	"strings"
	"testing"
)

func TestSpooldirResumesACSVFileUnderItsHeader(t *testing.T) {
	long := "1;\"" + strings.Repeat("x", 5000) + "\r\ny\""
	text := "b;a\n" + long + "\n2;3"
	for name, content := range map[string]string{"UTF-8": text, "UTF-16": "\xff\xfe" + utf16Bytes(text, false)} {
		t.Run(name, func(t *testing.T) {
			sp := newSpool(t, "batchSize", "1", "interceptors", "p", "interceptors.p.type", "parse", "interceptors.p.format", "csv")
			sp.drop("a.csv", content)
			sp.start(false).wants("b;a", long, "2;3")
			sp.kill(2)
			sp.start(false).wants("2;3")
			if got := sp.out.Records()[0].Headers; got["csvHeader"] != "b;a" || got["csvDelimiter"] != ";" {
				t.Errorf("the row has the headers %q, want those of the line b;a", got)
			}
		})
	}
}
