package schemas

import (
	"bytes"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// sampleBytesMax bounds the input of infer.
const sampleBytesMax = 64 << 20

func newInfer() *cobra.Command {
	cmd := &cobra.Command{
		Use: "infer [FILE]", Short: "Propose an Avro schema for a sample of JSON lines", Args: cobra.MaximumNArgs(1),
		Long: `Reads up to 64 MiB of JSON objects, one per line, from FILE or standard input, and prints an Avro
schema for the parquet serializer. Every field is nullable. A field with mixed types becomes a
JSON column.`,
		Example: "  sluice schema infer sample.jsonl\n  sluice schema infer --name Order",
	}
	name := cmd.Flags().String("name", "Record", "the name of the record type")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var text []byte
		if len(args) == 0 || args[0] == "-" {
			text, err = textfile.ReadAll(cmd.InOrStdin(), "standard input", sampleBytesMax)
		} else {
			text, err = textfile.Read(args[0], sampleBytesMax)
		}
		if err != nil {
			return err
		}
		var sample formats.Sample
		number := 0
		for line := range bytes.Lines(text) {
			if number++; len(bytes.TrimSpace(line)) == 0 {
				continue
			}
			if err := sample.Add(bytes.TrimSpace(line)); err != nil {
				return fmt.Errorf("line %d: %w", number, err)
			}
		}
		d, err := sample.Schema(*name)
		if err != nil {
			return err
		}
		return printText(cmd, d.Pretty())
	}
	return cmd
}
