package deadletters

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/runtime/admin"
)

// bodyMax is the largest new body: in base64, with its headers, it fits a request of 8 MiB.
const bodyMax = 5 << 20

type editFlags struct {
	body, file  string
	set, remove []string
}

func newEdit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "edit QUEUE ID",
		Short: "Change the body or headers of a dead letter",
		Long: `Changes a letter, which keeps its id and stays in its queue until it is redriven. Unless a flag
gives the change, the command opens the body in $VISUAL or $EDITOR, in a private temporary file.
A new body has 5 MiB at most.`,
		Example: `  sluice dlq edit a1/k1 3f9c2a7be1d04c55
  sluice dlq edit a1/k1 3f9c2a7be1d04c55 --body '{"id":7}' --header topic=orders`,
		Args: cobra.ExactArgs(2),
	}
	var f editFlags
	cmd.Flags().StringVar(&f.body, "body", "", "the new body")
	cmd.Flags().StringVar(&f.file, "body-file", "", "read the new body from this file; - is standard input")
	cmd.Flags().StringArrayVar(&f.set, "header", nil, "set a header, as NAME=VALUE (repeatable)")
	cmd.Flags().StringArrayVar(&f.remove, "remove-header", nil, "remove a header (repeatable)")
	withReading(cmd, func(s *session, args []string) error {
		edit, err := f.read(cmd)
		if err != nil {
			return err
		}
		q, l, err := s.letter(args[1])
		if err != nil {
			return err
		}
		if edit.Body == nil && len(f.set)+len(f.remove) == 0 {
			if l.Withheld {
				return errWithheld
			}
			body, err := runEditor(cmd, l.Body)
			if err != nil {
				return err
			}
			if bytes.Equal(body, l.Body) {
				s.note("the body is unchanged")
				return nil
			}
			edit.Body = &body
		}
		edit.Queue, edit.ID = q.Name, l.ID
		if l, err = s.client.EditDeadLetter(cmd.Context(), q.Node, edit); err != nil {
			return err
		}
		if *s.form == "json" {
			return cli.WriteJSON(cmd.OutOrStdout(), placedLetter{q.Node, q.Name, l})
		}
		return s.print("edited; to send it again: sluice dlq redrive %s %s", q.Name, l.ID)
	})
	return cmd
}

func (f *editFlags) read(cmd *cobra.Command) (admin.DeadLetterEdit, error) {
	edit := admin.DeadLetterEdit{SetHeaders: map[string]string{}, RemoveHeaders: f.remove}
	for _, header := range f.set {
		name, value, ok := strings.Cut(header, "=")
		if !ok || name == "" {
			return edit, &cli.UsageError{Err: fmt.Errorf("--header %s: want NAME=VALUE", header)}
		}
		edit.SetHeaders[name] = value
	}
	body, hasBody := []byte(f.body), cmd.Flags().Changed("body")
	var err error
	switch {
	case hasBody && f.file != "":
		return edit, &cli.UsageError{Err: errors.New("give --body or --body-file, not both")}
	case f.file == "-":
		body, err = bounded.ReadAll(cmd.InOrStdin(), "the new body", bodyMax)
	case f.file != "":
		body, err = bounded.ReadFile(f.file, bodyMax)
	case !hasBody:
		return edit, nil
	}
	edit.Body = &body
	return edit, err
}

// runEditor returns the body as the user saved it.
func runEditor(cmd *cobra.Command, body []byte) (_ []byte, err error) {
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"))
	if editor == "" {
		return nil, &cli.UsageError{Err: errors.New("nothing to change: give --body, --body-file, --header or --remove-header, or set EDITOR")}
	}
	dir, err := os.MkdirTemp("", "sluice-dlq-") // a directory, for the editor's swap files
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "body")
	if err := os.WriteFile(path, body, 0o600); err != nil {
		return nil, err
	}
	run := exec.Command("sh", "-c", editor+` "$1"`, "sh", path) // EDITOR may have arguments
	run.Stdin, run.Stdout, run.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	if err := run.Run(); err != nil {
		return nil, fmt.Errorf("editor %s: %w; the letter is unchanged", editor, err)
	}
	edited, err := bounded.ReadFile(path, bodyMax)
	if !bytes.HasSuffix(body, []byte("\n")) {
		edited = bytes.TrimSuffix(edited, []byte("\n")) // editors add one
	}
	return edited, err
}
