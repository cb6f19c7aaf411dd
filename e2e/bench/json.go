package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"github.com/sluicehq/sluice/e2e/gen"
)

// writeJSONLines writes the input of workload f: each line inside a JSON object that ends
// with its time. One object in a hundred is cut short.
func writeJSONLines(w io.Writer, lines *gen.Lines, count int) error {
	out := bufio.NewWriterSize(w, 1<<20)
	var line, object []byte
	for id := range count {
		line = lines.Next(line[:0])
		object = fmt.Appendf(object[:0], `{"common":{"mid":"mid_%d","os":"Android"},"log":"%s","ts":%d}`, id%9973, bytes.TrimSpace(line), 1_700_000_000_000+int64(id))
		if id%100 == 50 {
			object = object[:len(object)-10]
		}
		if _, err := out.Write(append(object, '\n')); err != nil {
			return err
		}
	}
	return out.Flush()
}
