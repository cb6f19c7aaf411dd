package builtin

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/internal/containerlog"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/actors/source/internal/fileio"
	"github.com/sluicehq/sluice/actors/source/internal/multiline"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// SplitSample splits text into the events that a source with these settings would make of it: it
// decodes it, unwraps a container's log and joins lines. It lends each a batch of every event, with the
// number of its first line, and touches nothing else.
func SplitSample(s topologies.Settings, text []byte, log *slog.Logger, each func(line int, event *record.Slab)) error {
	var csv *csvtext.Config
	if csvtext.ReadsFiles(s) {
		csv = csvtext.OfSource(s)
	}
	eachBody := func(line int, body []byte) {
		event := record.NewSlab(0)
		defer event.Release()
		event.Append(body)
		each(line, event)
	}
	has := func(s topologies.Settings, property string) bool {
		_, ok := s.Kind().Property(property)
		return ok
	}
	name := ""
	for _, property := range []string{"inputCharset", "charset", "encoding"} {
		if name == "" && has(s, property) {
			name = s.String(property)
		}
	}
	if has(s, "inputCharset") && !s.Has("inputCharset") {
		name = fileio.MarkedCharset(text, utf8Charset()).Name()
	}
	text, err := decodeSample(name, text)
	if err != nil {
		return err
	}
	if csv != nil {
		return splitCSV(csv.NewFile(log, nil), text, each)
	}
	joining := s
	for _, nested := range topologies.Parts(s.Kind(), s.Values()) {
		if nested.Property.Category == kinds.Deserializer && nested.Kind != nil {
			joining = s.Sub(nested.Prefix, nested.Kind)
		}
	}
	var joiner *multiline.Joiner
	if has(joining, "multiline") {
		joiner = multiline.ForStream(joining)
	}
	if err := s.Err(); err != nil {
		return err
	}
	if has(s, "format") && strings.EqualFold(s.String("format"), "container") {
		limits := containerlog.Limits{BatchSize: s.Int("batchSize"), LineBytes: s.Int("multilineMaxBytes"), Timeout: multiline.Timeout(s)}
		splitContainerLog(containerlog.NewJoiner(joiner, limits), text, eachBody)
		return nil
	}
	splitLines(joiner, text, eachBody)
	return nil
}

func decodeSample(name string, text []byte) ([]byte, error) {
	charset, err := charsets.Lookup(name)
	if err != nil {
		return nil, err
	}
	if charset.UTF8() {
		return textfile.Decode(text), nil
	}
	if known, mark := charset.Sniff(text); known != nil {
		return known.Decode(nil, text[mark:]), nil
	}
	return text, nil
}

func utf8Charset() *charsets.Charset {
	charset, _ := charsets.Lookup("UTF-8") // it is built in
	return charset
}

func splitCSV(file *csvtext.File, text []byte, each func(line int, event *record.Slab)) error {
	content := csvtext.Text{ReaderAt: bytes.NewReader(text), Charset: utf8Charset(), Size: int64(len(text)), Ends: true}
	if len(text) == 0 {
		return nil
	}
	if _, err := file.Seek(context.Background(), content, 0); err != nil {
		return err
	}
	for line, at := 1, 0; at < len(text); {
		body := text[at:]
		if end := file.IndexEnd(body, int64(at), true); end >= 0 {
			body = body[:end]
		}
		at += len(body) + 1
		event := record.NewSlab(0)
		event.Append(bytes.TrimSuffix(body, []byte("\r")))
		file.Mark(event, int64(at))
		each(line, event)
		event.Release()
		line += bytes.Count(body, []byte("\n")) + 1
	}
	return nil
}

// splitLines joins lines unless joiner is nil.
func splitLines(joiner *multiline.Joiner, text []byte, each func(line int, body []byte)) {
	number, first := 0, 0
	for line := range bytes.Lines(text) {
		number++
		line = bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
		if joiner == nil {
			each(number, line)
			continue
		}
		if joiner.EndsBefore(line) {
			each(first, joiner.Take())
		}
		if !joiner.Pending() {
			first = number
		}
		if joiner.Add(line) {
			each(first, joiner.Take())
		}
	}
	if joiner != nil && joiner.Pending() {
		each(first, joiner.Take())
	}
}

func splitContainerLog(joiner *containerlog.Joiner, text []byte, each func(line int, body []byte)) {
	offsets := []int{0} // of each line, and of the end
	take := func() {
		for group, complete := joiner.Next(); complete; group, complete = joiner.Next() {
			batch := record.NewSlab(0)
			starts, _ := joiner.Take(batch, group, nil)
			for i, start := range starts {
				before, _ := slices.BinarySearch(offsets, start)
				each(before+1, batch.Body(i))
			}
			batch.Release()
		}
	}
	for line := range bytes.Lines(text) {
		end := offsets[len(offsets)-1] + len(line)
		offsets = append(offsets, end)
		joiner.Add(bytes.TrimSuffix(line, []byte("\n")), end)
		take()
	}
	joiner.End()
	take()
}
