package spooldir

import "testing"

// Any bytes as Flume's file of progress: an error or an offset, and no panic.
func FuzzFlumeMeta(f *testing.F) {
	want := flumeMeta{file: "/spool/a.log", offset: 7}
	text, err := want.encode()
	if err != nil {
		f.Fatal(err)
	}
	if got, err := parseFlumeMeta(text); err != nil || got != want {
		f.Fatalf("the seed reads as %+v (%v), want %+v", got, err, want)
	}
	f.Add(text)
	f.Add(text[:len(text)/2])
	f.Fuzz(func(_ *testing.T, text []byte) { _, _ = parseFlumeMeta(text) })
}
