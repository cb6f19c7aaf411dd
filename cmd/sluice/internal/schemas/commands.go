package schemas

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// Commands returns the verbs of sluice schema.
func Commands() []*cobra.Command {
	return []*cobra.Command{newList(), newShow(), newDiff(), newRegister(), newCheck(), newCompatibility(), newDelete(), newInfer()}
}

// result is what a command prints, in each form.
type result struct {
	text string
	json any
}

// withClient completes a command that asks a registry. A result is printed even with an error.
func withClient(cmd *cobra.Command, run func(ctx context.Context, c *schema.Client, args []string) (*result, error)) *cobra.Command {
	registry, form := WithRegistry(cmd, defaultRegistry), cli.WithOutput(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		client, err := registry.client(nil)
		if err != nil {
			return err
		}
		r, failure := run(cmd.Context(), client, args)
		switch {
		case r == nil:
		case *form == "json":
			err = cli.WriteJSON(cmd.OutOrStdout(), r.json)
		case r.text != "":
			err = printText(cmd, r.text)
		}
		return cmp.Or(explain(failure), err)
	}
	return cmd
}

func printText(cmd *cobra.Command, text string) error {
	if terminal.IsTerminal(cmd.OutOrStdout()) {
		text = terminal.EscapeLines(text)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), strings.TrimSuffix(text, "\n"))
	return err
}

func unless(err error, r result) (*result, error) {
	if err != nil {
		return nil, err
	}
	return &r, nil
}

func newList() *cobra.Command {
	return withClient(&cobra.Command{
		Use: "list [SUBJECT]", Short: "List the subjects, or the versions of one", Args: cobra.MaximumNArgs(1),
		Example: "  sluice schema list\n  sluice schema list orders-value",
	}, func(ctx context.Context, c *schema.Client, args []string) (*result, error) {
		if len(args) == 0 {
			subjects, err := c.Subjects(ctx)
			return unless(err, result{strings.Join(subjects, "\n"), subjects})
		}
		numbers, err := c.Versions(ctx, args[0])
		versions, rows := make([]schema.Version, len(numbers)), make([][]string, len(numbers))
		for i := 0; i < len(numbers) && err == nil; i++ {
			versions[i], err = c.Version(ctx, args[0], numbers[i])
			rows[i] = []string{strconv.Itoa(numbers[i]), strconv.Itoa(versions[i].ID), versions[i].Format()}
		}
		var table strings.Builder
		if err == nil {
			err = cli.Table(&table, "VERSION\tID\tTYPE", rows)
		}
		return unless(err, result{table.String(), versions})
	})
}

func fetch(ctx context.Context, c *schema.Client, name string) (schema.Version, error) {
	subject, version := splitVersion(name)
	return c.Version(ctx, subject, version)
}

func newShow() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show [SUBJECT[@VERSION]]", Short: "Print a schema by subject, version or id", Args: cobra.MaximumNArgs(1),
		Example: "  sluice schema show orders-value@2\n  sluice schema show --id 7",
	}
	id := cmd.Flags().Int("id", 0, "the schema id that a record has")
	return withClient(cmd, func(ctx context.Context, c *schema.Client, args []string) (_ *result, err error) {
		var v schema.Version
		switch {
		case (*id > 0) == (len(args) > 0):
			err = &cli.UsageError{Err: errors.New("name either a subject or --id")}
		case *id > 0:
			v, err = c.ByID(ctx, schema.ID{Number: *id})
		default:
			v, err = fetch(ctx, c, args[0])
		}
		return unless(err, result{v.Pretty(), v})
	})
}

func newDiff() *cobra.Command {
	return withClient(&cobra.Command{
		Use: "diff SUBJECT[@VERSION] [SUBJECT[@VERSION]]", Short: "Show what a version changed, or how two differ", Args: cobra.RangeArgs(1, 2),
		Example: "  sluice schema diff orders-value\n  sluice schema diff orders-value@1 orders-value@3",
	}, func(ctx context.Context, c *schema.Client, args []string) (*result, error) {
		after, err := fetch(ctx, c, args[len(args)-1])
		if err != nil {
			return nil, err
		}
		if len(args) == 1 {
			numbers, err := c.Versions(ctx, after.Subject)
			if numbers = slices.DeleteFunc(numbers, func(n int) bool { return n >= after.Version }); len(numbers) == 0 {
				return nil, cmp.Or(err, fmt.Errorf("%s has no earlier version to compare with", args[0]))
			}
			args[0] = fmt.Sprintf("%s@%d", after.Subject, slices.Max(numbers))
		}
		before, err := fetch(ctx, c, args[0])
		oldName, oldText := listing(before)
		newName, newText := listing(after)
		text := string(diff.Diff(oldName, oldText, newName, newText))
		return unless(err, result{text, map[string]string{"diff": text}})
	})
}

func listing(v schema.Version) (name string, text []byte) {
	for _, r := range v.References {
		text = fmt.Appendf(text, "reference %s = %s@%d\n", r.Name, r.Subject, r.Version)
	}
	return fmt.Sprintf("%s@%d", v.Subject, v.Version), append(text, v.Pretty()+"\n"...)
}

// withFile is withClient for the arguments SUBJECT FILE.
func withFile(cmd *cobra.Command, run func(ctx context.Context, c *schema.Client, subject string, d schema.Definition) (*result, error)) *cobra.Command {
	cmd.Args = cobra.ExactArgs(2)
	format := cmd.Flags().String("type", "", "avro, protobuf or json (default: by the file's extension, .avsc, .proto or .json)")
	references := cmd.Flags().StringArray("reference", nil, "an import, type or $ref, as NAME=SUBJECT or NAME=SUBJECT@VERSION; repeatable")
	return withClient(cmd, func(ctx context.Context, c *schema.Client, args []string) (*result, error) {
		byExtension := map[string]string{".avsc": schema.Avro, ".proto": schema.Protobuf, ".json": schema.JSON}
		d := schema.Definition{Type: cmp.Or(strings.ToUpper(*format), byExtension[strings.ToLower(filepath.Ext(args[1]))])}
		if d.Type == "" {
			return nil, &cli.UsageError{Err: fmt.Errorf("cannot tell the type of %s: give --type avro, protobuf or json", args[1])}
		}
		text, err := textfile.Read(args[1], schema.MaxBytes)
		if err != nil {
			return nil, err
		}
		d.Text = string(text)
		for _, given := range *references {
			name, to, ok := strings.Cut(given, "=")
			if !ok {
				return nil, &cli.UsageError{Err: fmt.Errorf("--reference %s: want NAME=SUBJECT", given)}
			}
			subject, version := splitVersion(to)
			d.References = append(d.References, schema.Reference{Name: name, Subject: subject, Version: version})
		}
		return run(ctx, c, args[0], d)
	})
}

func newRegister() *cobra.Command {
	return withFile(&cobra.Command{
		Use: "register SUBJECT FILE", Short: "Register a schema under a subject, unless it is already registered",
		Example: "  sluice schema register orders-value order.avsc\n  sluice schema register orders-value order.proto --reference money.proto=money",
	}, func(ctx context.Context, c *schema.Client, subject string, d schema.Definition) (*result, error) {
		v, err := c.Register(ctx, subject, d)
		return unless(err, result{fmt.Sprintf("version %d of %s has id %d", v.Version, subject, v.ID), v})
	})
}

func newCheck() *cobra.Command {
	return withFile(&cobra.Command{
		Use: "check SUBJECT FILE", Short: "Check that a schema is compatible with a subject; exit code 1 if it is not",
		Example: "  sluice schema check orders-value order.avsc\n  sluice schema check orders-value order.proto -o json",
	}, func(ctx context.Context, c *schema.Client, subject string, d schema.Definition) (*result, error) {
		verdict, err := c.Check(ctx, subject, d)
		if err == nil && !verdict.Compatible {
			return &result{strings.Join(verdict.Messages, "\n"), verdict}, fmt.Errorf("the schema is not compatible with %s", subject)
		}
		return unless(err, result{"compatible", verdict})
	})
}

func newCompatibility() *cobra.Command {
	cmd := &cobra.Command{
		Use: "compatibility [SUBJECT]", Short: "Show or set the compatibility level of a subject, or the default", Args: cobra.MaximumNArgs(1),
		Example: "  sluice schema compatibility\n  sluice schema compatibility orders-value --set FULL",
	}
	set := cmd.Flags().String("set", "", "the new level: "+strings.Join(schema.Levels, ", "))
	return withClient(cmd, func(ctx context.Context, c *schema.Client, args []string) (*result, error) {
		subject := strings.Join(args, "")
		if *set != "" {
			if err := c.SetLevel(ctx, subject, strings.ToUpper(*set)); err != nil {
				return nil, err
			}
		}
		level, err := c.Level(ctx, subject)
		return unless(err, result{level, map[string]string{"compatibility": level}})
	})
}

func newDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete SUBJECT[@VERSION]", Short: "Delete a subject or a version; without --permanent its records stay readable", Args: cobra.ExactArgs(1),
		Example: "  sluice schema delete orders-value@1 --yes\n  sluice schema delete orders-value --permanent --yes",
	}
	permanent := cmd.Flags().Bool("permanent", false, "permanently remove a subject or version that is already deleted; records with its schema id can no longer be decoded")
	yes := cmd.Flags().Bool("yes", false, "confirm the deletion (required)")
	return withClient(cmd, func(ctx context.Context, c *schema.Client, args []string) (*result, error) {
		if !*yes {
			return nil, &cli.UsageError{Err: fmt.Errorf("producers that look up %s will fail; confirm with --yes", args[0])}
		}
		subject, version := splitVersion(args[0])
		return unless(c.Delete(ctx, subject, max(version, 0), *permanent), result{"deleted " + args[0], map[string]string{"deleted": args[0]}})
	})
}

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
