package deadletters

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The widths of a table's longest cells, in characters.
const (
	reasonWidth = 60
	bodyWidth   = 40
)

// pageMax is the most letters that a node returns at once.
const pageMax = 1000

func newList() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "list [QUEUE]",
		Short: "List the dead-letter queues, or the letters of one",
		Long: `Without QUEUE, lists the queues. With it, lists its letters, oldest first and node by node.
-o json then prints a whole letter per line, with the body in base64, and -o name only the ids.`,
		Example: `  sluice dlq list
  sluice dlq list a1/k1 --where 'headers.host=="web1"' --limit 0 -o json`,
		Args: cobra.MaximumNArgs(1),
	}
	selection := withSelection(cmd)
	limit := cmd.Flags().Uint("limit", 100, "stop after this many letters; 0 is all")
	withReading(cmd, func(s *session, args []string) error {
		switch {
		case len(args) > 0:
			return errors.Join(s.listLetters(*selection, int(*limit)), s.missing)
		case !selection.IsAll():
			return &cli.UsageError{Err: errors.New("--where and --code select letters of a queue; name one, as in sluice dlq list a1/k1")}
		}
		return errors.Join(s.listQueues(), s.missing)
	}, "table", "json", "name")
	return cmd
}

func (s *session) listQueues() error {
	out := s.cmd.OutOrStdout()
	switch {
	case *s.form == "json":
		return cli.WriteJSON(out, s.queues)
	case *s.form == "name":
		for _, name := range namesOf(s.queues) {
			if err := s.print("%s", name); err != nil {
				return err
			}
		}
		return nil
	case len(s.queues) == 0:
		return s.print("no dead letters")
	}
	var rows [][]string
	for _, q := range s.queues {
		limit := "-"
		if q.MaxBytes > 0 {
			limit = cli.BinarySize(q.MaxBytes)
		}
		rows = append(rows, []string{q.Name, q.Node, fmt.Sprint(q.Letters), cli.BinarySize(q.Bytes), limit, cli.Ago(q.Modified), state(q)})
	}
	return cli.Table(out, "QUEUE NODE LETTERS SIZE LIMIT CHANGED STATE", rows)
}

func state(q admin.DeadLetterQueue) string {
	switch {
	case q.Error != "":
		return "unreadable: " + q.Error
	case q.Job != nil && q.Job.Finished.IsZero():
		return fmt.Sprintf("%s running: %d of %d read", q.Job.Action, q.Job.Scanned, q.Job.Total)
	case q.Full && q.Discards:
		return fmt.Sprintf("full: %d discarded", q.Discarded)
	case q.Full:
		return "full: blocks"
	}
	return "-"
}

// placedLetter is a letter with where it is.
type placedLetter struct {
	Node  string `json:"node"`
	Queue string `json:"queue"`
	admin.DeadLetter
}

func (s *session) listLetters(selection admin.DeadLetterSelection, limit int) error {
	var rows [][]string
	query := admin.DeadLetterQuery{DeadLetterSelection: selection, Unredacted: s.unredacted}
	if *s.form != "json" {
		query.MaxBody = (bodyWidth + 1) * utf8.UTFMax
	}
	withheld := int64(0)
	more, err := s.eachLetter(query, limit, func(l placedLetter) error {
		body := cmp.Or(l.Decoded, string(l.Body))
		if l.Withheld {
			body = "(withheld)"
			withheld++
		}
		switch *s.form {
		case "name":
			return s.print("%s", l.ID)
		case "json":
			line, err := json.Marshal(l)
			if err == nil {
				_, err = fmt.Fprintln(s.cmd.OutOrStdout(), terminal.EscapeJSON(string(line)))
			}
			return err
		}
		rows = append(rows, []string{l.ID, l.Node, clock(l.Time), fmt.Sprint(l.Redrives), l.Code, shorten(l.Reason, reasonWidth), shorten(body, bodyWidth)})
		return nil
	})
	switch {
	case err != nil || *s.form != "table":
	case len(rows) == 0:
		err = s.print("no letters")
	default:
		err = cli.Table(s.cmd.OutOrStdout(), "ID NODE TIME REDRIVES CODE REASON BODY", rows)
	}
	if withheld > 0 && *s.form != "name" {
		s.note("the events of %s are withheld, since they have not passed their source's masking; --unredacted shows them", letters(withheld))
	}
	if more {
		s.note("stopped after %s; --limit 0 lists all", letters(int64(limit)))
	}
	return err
}

// eachLetter visits up to limit letters, and says whether it stopped for that.
func (s *session) eachLetter(query admin.DeadLetterQuery, limit int, visit func(placedLetter) error) (more bool, err error) {
	seen, filterErrors, filterError := 0, int64(0), ""
	defer func() {
		if filterErrors > 0 {
			s.note("the filter failed on %s, which it does not match: %s", letters(filterErrors), filterError)
		}
	}()
	for _, q := range s.queues {
		query.Queue, query.Cursor = q.Name, ""
		for first := true; first || query.Cursor != ""; first = false {
			if query.Limit = pageMax; limit > 0 {
				query.Limit = min(pageMax, limit-seen+1)
			}
			page, err := s.client.DeadLetters(s.cmd.Context(), q.Node, query)
			if err != nil {
				return false, err
			}
			if page.FilterErrors > 0 {
				filterErrors, filterError = filterErrors+page.FilterErrors, page.FilterError
			}
			for _, l := range page.Letters {
				if seen++; limit > 0 && seen > limit {
					return true, nil
				}
				if err := visit(placedLetter{q.Node, q.Name, l}); err != nil {
					return false, err
				}
			}
			query.Cursor = page.Next
		}
	}
	return false, nil
}

func clock(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func shorten(text string, width int) string {
	for at := range text {
		if width--; width < 0 {
			return text[:at] + "…"
		}
	}
	return text
}

func newShow() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show QUEUE ID",
		Short: "Show one dead letter with its reason, headers and body",
		Long: `Shows one letter. A body that is not UTF-8 is shown as a hex dump.
-o body writes only the body, unchanged unless the output is a terminal.`,
		Example: `  sluice dlq show a1/k1 3f9c2a7be1d04c55
  sluice dlq show a1/k1 3f9c2a7be1d04c55 -o body`,
		Args: cobra.ExactArgs(2),
	}
	withReading(cmd, func(s *session, args []string) error {
		q, l, err := s.letter(args[1])
		out := cmd.OutOrStdout()
		switch {
		case err != nil:
		case *s.form == "json":
			err = cli.WriteJSON(out, placedLetter{q.Node, q.Name, l})
		case *s.form == "table":
			err = writeLetter(out, placedLetter{q.Node, q.Name, l})
		case l.Withheld:
			err = errWithheld
		case terminal.IsTerminal(out):
			_, err = fmt.Fprintln(out, terminal.EscapeLines(string(l.Body)))
		default:
			_, err = out.Write(l.Body)
		}
		return err
	}, "table", "json", "body")
	return cmd
}

func writeLetter(w io.Writer, l placedLetter) error {
	var b strings.Builder
	field := func(name, value string) {
		if value != "" {
			_, _ = fmt.Fprintf(&b, "%-12s %s\n", name, terminal.Escape(value))
		}
	}
	field("id", l.ID)
	field("queue", l.Queue+" on "+l.Node)
	field("time", clock(l.Time))
	field("sink", l.Sink)
	field("interceptor", l.Interceptor)
	field("code", l.Code)
	field("reason", l.Reason)
	field("redrives", strconv.Itoa(l.Redrives))
	if !l.Edited.IsZero() {
		field("edited", clock(l.Edited))
	}
	for _, key := range slices.Sorted(maps.Keys(l.Headers)) {
		value := l.Headers[key]
		if exact, ok := l.BinaryHeaders[key]; ok {
			value = string(exact)
		}
		field("header", key+"="+value)
	}
	field("body", plural.Count(l.BodyBytes, "byte"))
	if l.Schema != nil {
		field("schema", l.Schema.String())
	}
	if l.Withheld {
		b.WriteString("\n" + errWithheld.Error() + "\n")
	} else if l.Schema.Decoded() {
		b.WriteString("\n" + terminal.EscapeLines(l.Decoded) + "\n")
	} else if utf8.Valid(l.Body) {
		b.WriteString("\n" + terminal.EscapeLines(string(l.Body)) + "\n")
	} else {
		b.WriteString("\n" + hex.Dump(l.Body))
	}
	_, err := io.WriteString(w, b.String())
	return err
}
