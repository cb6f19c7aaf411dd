package kafkaclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/filter"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/textfile"
)

// decodings travel from decoding to the JSON printer in the record's context, as their own key.
type decodings struct {
	KeySchema   *schema.Decoding `json:"keySchema,omitempty"`
	ValueSchema *schema.Decoding `json:"valueSchema,omitempty"`
}

// warningsMax is how many records that do not decode are named.
const warningsMax = 10

// decoding has print show keys and values with a schema id as JSON. An outage of the registry
// ends the command, since a pipe would take the bytes for JSON.
func decoding(cmd *cobra.Command, d *schema.Decoder, print PrintFunc) PrintFunc {
	warnings := warningsMax
	if d == nil {
		if warnings = 0; cli.IsTerminal(cmd.OutOrStdout()) && cmd.Flags().Lookup("schema-registry") != nil {
			warnings = 1
		}
	}
	var shown filter.Record
	return func(w *bufio.Writer, r *kgo.Record) error {
		shown.Key, shown.Value, shown.Headers = r.Key, r.Value, shown.Headers[:0]
		for _, h := range r.Headers {
			shown.Headers = append(shown.Headers, filter.Header(h))
		}
		key, value := shown.Decode(cmd.Context(), d)
		if key == nil && value == nil {
			return print(w, r)
		}
		for _, part := range []*schema.Decoding{value, key} {
			switch {
			case part == nil || part.Decoded():
			case part.Unavailable:
				return &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New(terminal.Escape(part.Error))}
			case warnings > 0:
				warnings--
				cmd.PrintErrln(terminal.Escape(fmt.Sprintf("warning: %s/%d@%d is %s", r.Topic, r.Partition, r.Offset, part)))
				if warnings == 0 && d != nil {
					cmd.PrintErrln("warning: further ones are not named; -o json has the reason for each")
				}
			}
		}
		r.Key, r.Value, r.Context = shown.Key, shown.Value, context.WithValue(cmd.Context(), decodings{}, decodings{key, value})
		return print(w, r)
	}
}

func (f LineFormat) encode(r *kgo.Record, line int) (err error) {
	if f.EncodeKey != nil && r.Key != nil {
		if r.Key, err = f.EncodeKey(textfile.Clean(r.Key)); err != nil {
			return fmt.Errorf("line %d, key: %w", line, err)
		}
	}
	if f.EncodeValue != nil && r.Value != nil {
		if r.Value, err = f.EncodeValue(textfile.Clean(r.Value)); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
	return nil
}
