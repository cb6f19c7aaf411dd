package users

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const maxPasswordBytes = 1024

// PasswordFlags say where a command gets a new password. No flag takes the password
// itself: other users of the machine can read a command line.
type PasswordFlags struct {
	file     string
	generate bool
}

// WithPassword gives cmd the flags --password-file and --generate.
func WithPassword(cmd *cobra.Command) *PasswordFlags {
	f := &PasswordFlags{}
	cmd.Flags().StringVar(&f.file, "password-file", "", "file that holds the password (default: ask on the terminal, or read standard input)")
	cmd.Flags().BoolVar(&f.generate, "generate", false, "generate a password and print it once")
	return f
}

// Password is a new password.
type Password struct {
	text      string
	generated bool
}

// Read gets the password from where the flags say.
func (f *PasswordFlags) Read(cmd *cobra.Command) (Password, error) {
	var text string
	var err error
	switch in := cmd.InOrStdin(); {
	case f.generate && f.file != "":
		return Password{}, &cli.UsageError{Err: errors.New("--generate and --password-file cannot be used together")}
	case f.generate:
		return Password{text: rand.Text(), generated: true}, nil
	case f.file != "" && f.file != "-":
		text, err = readPasswordFile(f.file)
	case terminal.IsTerminal(in):
		text, err = prompt(cmd.Context(), int(in.(*os.File).Fd()), cmd.ErrOrStderr())
	default:
		text, err = interruptible(cmd.Context(), func() (string, error) { return readPassword(in) })
	}
	if err == nil {
		err = checkPassword(text)
	}
	return Password{text: text}, err
}

func readPasswordFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("--password-file: %w", err)
	}
	defer func() { _ = f.Close() }()
	return readPassword(f)
}

// readPassword reads all of in, without the end of its line.
func readPassword(in io.Reader) (string, error) {
	b, err := io.ReadAll(io.LimitReader(in, 4*maxPasswordBytes))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return strings.TrimSuffix(string(textfile.Clean(b)), "\n"), nil
}

func checkPassword(text string) error {
	switch {
	case text == "":
		return &cli.UsageError{Err: errors.New("the password is empty; type one, pipe it in, or use --password-file or --generate")}
	case len(text) > maxPasswordBytes:
		return &cli.UsageError{Err: fmt.Errorf("the password is longer than %d bytes", maxPasswordBytes)}
	case strings.ContainsAny(text, "\x00\r\n"):
		return &cli.UsageError{Err: errors.New("the password must be one line without NUL bytes")}
	}
	return nil
}

// prompt asks twice, without echo.
func prompt(ctx context.Context, fd int, w io.Writer) (string, error) {
	state, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	defer func() { _ = term.Restore(fd, state) }() // an interrupt would leave the echo off
	var answers [2]string
	for i, question := range []string{"New password: ", "Repeat the password: "} {
		_, _ = fmt.Fprint(w, question)
		answers[i], err = interruptible(ctx, func() (string, error) {
			b, err := term.ReadPassword(fd)
			return string(b), err
		})
		_, _ = fmt.Fprintln(w)
		if err != nil {
			return "", fmt.Errorf("read the password: %w", err)
		}
	}
	if answers[0] != answers[1] {
		return "", errors.New("the passwords differ; nothing was changed")
	}
	return answers[0], nil
}

// interruptible returns when read does or ctx ends. A read of standard input cannot
// be cancelled, so it is left to the end of the process.
func interruptible(ctx context.Context, read func() (string, error)) (string, error) {
	type result struct {
		text string
		err  error
	}
	done := make(chan result, 1)
	go func() {
		text, err := read()
		done <- result{text, err}
	}()
	r, err := task.Receive(ctx, done)
	return r.text, cmp.Or(err, r.err)
}
