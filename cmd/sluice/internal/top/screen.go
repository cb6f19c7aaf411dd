package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The alternate screen, without a cursor. It does not wrap, since terminals differ on the
// width of some characters.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

func isInteractive(in, out *os.File) bool {
	return terminal.IsTerminal(in) && terminal.IsTerminal(out) && os.Getenv("TERM") != "dumb"
}

// interact fills the terminal until the user quits, and restores it however it ends.
func interact(ctx context.Context, in, out *os.File, s *selection, current admin.Overview, updates <-chan update) error {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGWINCH)
	defer signal.Stop(signals)
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("read keys from the terminal: %w; --count prints frames instead", err)
	}
	defer func() { // a terminal that fails here is gone
		_, _ = io.WriteString(out, leaveScreen)
		_ = term.Restore(int(in.Fd()), before)
	}()
	if _, err := io.WriteString(out, enterScreen); err != nil {
		return err
	}
	keys := make(chan string)
	go readKeys(ctx, in, keys)
	var lost error
	for {
		columns, rows, err := term.GetSize(int(out.Fd()))
		if err != nil || columns < 1 || rows < 1 {
			columns, rows = 80, 24
		}
		if _, err := io.WriteString(out, paint(screenFrame(&current, lost, s, columns, rows), os.Getenv("NO_COLOR") == "")); err != nil {
			return err
		}
		select {
		case u := <-updates:
			if u.fatal() {
				return u.err
			}
			if lost = u.err; lost == nil {
				current = u.overview
			}
		case key, ok := <-keys:
			if !ok || s.press(key, rows) {
				return nil
			}
		case sig := <-signals:
			if number, _ := sig.(syscall.Signal); number != syscall.SIGWINCH {
				return &cli.ExitError{Code: 128 + int(number)}
			}
		case <-ctx.Done():
			return &cli.ExitError{Code: cli.ExitInterrupted}
		}
	}
}

// paint overwrites the screen line by line, which does not flicker.
func paint(lines []line, colour bool) string {
	var b strings.Builder
	for i, l := range lines {
		if !colour && (l.style == failing || l.style == warning) {
			l.style = heading
		}
		_, _ = fmt.Fprintf(&b, "\x1b[%dH\x1b[K\x1b[%sm%s\x1b[m", i+1, l.style, l.text)
	}
	return b.String()
}

// keystroke matches an escape sequence or a single character.
var keystroke = regexp.MustCompile(`(?s)\x1b[\[O][0-9;]*[A-Za-z~]|.`)

// readKeys closes keys at the end of the input.
func readKeys(ctx context.Context, in io.Reader, keys chan<- string) {
	buffer := make([]byte, 256)
	for {
		n, err := in.Read(buffer)
		for _, key := range keystroke.FindAllString(string(buffer[:n]), -1) {
			key = strings.Replace(key, "\x1bO", "\x1b[", 1) // cursor keys have two forms
			if task.Send(ctx, keys, key) != nil {
				return
			}
		}
		if err != nil {
			close(keys)
			return
		}
	}
}

// press applies a key on a screen of so many rows, and says whether it ends the program.
func (s *selection) press(key string, rows int) (quit bool) {
	tabs, page := len(views)+1, max(rows-8, 1)
	switch key {
	case "q", "\x03", "\x04":
		return true
	case "\t", "\x1b[C", "l":
		s.tab, s.scroll = (s.tab+1)%tabs, 0
	case "\x1b[Z", "\x1b[D", "h":
		s.tab, s.scroll = (s.tab+tabs-1)%tabs, 0
	case "1", "2", "3", "4", "5", "6":
		s.tab, s.scroll = int(key[0]-'1'), 0
	case "s", "r":
		s.reorder(key == "r")
	case "\x1b[B", "j":
		s.scroll++
	case "\x1b[A", "k":
		s.scroll--
	case "\x1b[6~", " ":
		s.scroll += page
	case "\x1b[5~":
		s.scroll -= page
	case "\x1b[H", "\x1b[1~", "g":
		s.scroll = 0
	case "\x1b[F", "\x1b[4~", "G":
		s.scroll = math.MaxInt32
	}
	return false
}

// reorder reverses the chosen view, or sorts it by its next column.
func (s *selection) reorder(reverse bool) {
	if s.tab == 0 {
		return
	}
	if o := &s.orders[s.tab-1]; reverse {
		o.reversed, o.chosen = !o.reversed, true
	} else {
		*o = order{column: (o.column + 1) % len(views[s.tab-1].columns), chosen: true}
	}
	s.scroll = 0
}

const requestTimeout = 10 * time.Second

// update is the result of one request.
type update struct {
	overview admin.Overview
	err      error
}

// fatal says that asking again cannot help, and would fill the node's audit log.
func (u update) fatal() bool {
	return errors.Is(u.err, admin.ErrUnauthenticated) || errors.Is(u.err, admin.ErrForbidden)
}

// watch asks once, and if that succeeds goes on asking until ctx ends, whatever the answers.
func watch(ctx context.Context, interval time.Duration, ask func(context.Context) (admin.Overview, error)) (admin.Overview, <-chan update, error) {
	once := func() (u update) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if u.overview, u.err = ask(ctx); errors.Is(u.err, context.DeadlineExceeded) {
			u.err = fmt.Errorf("%w within %s", admin.ErrUnreachable, requestTimeout)
		}
		return u
	}
	first := once()
	if first.err != nil {
		return first.overview, nil, first.err
	}
	updates := make(chan update)
	go func() {
		for range task.Ticks(ctx.Done(), interval) {
			if task.Send(ctx, updates, once()) != nil {
				return
			}
		}
	}()
	return first.overview, updates, nil
}

// printer writes one frame after the other.
type printer struct {
	out, warn io.Writer
	json      bool
	selection *selection
	limit     int
}

// run prints count frames; 0 is without end. An outage is reported once.
func (p printer) run(ctx context.Context, count int, first admin.Overview, updates <-chan update) error {
	printed, lost := 0, false
	for u := (update{overview: first}); ctx.Err() == nil; {
		switch {
		case u.fatal():
			return u.err
		case u.err != nil && !lost:
			_, _ = fmt.Fprintf(p.warn, "warning: %s; reconnecting\n", cli.FirstLine(u.err.Error()))
		case u.err == nil:
			if lost {
				_, _ = fmt.Fprintln(p.warn, "reconnected")
			}
			if err := p.print(u.overview, printed == 0); err != nil {
				return err
			}
			if printed++; printed == count {
				return nil
			}
		}
		lost = u.err != nil
		u, _ = task.Receive(ctx, updates) // the loop ends with ctx
	}
	return &cli.ExitError{Code: cli.ExitInterrupted}
}

func (p printer) print(o admin.Overview, first bool) error {
	var text strings.Builder
	if p.json {
		line, err := json.Marshal(o)
		if err != nil {
			return err
		}
		text.WriteString(terminal.EscapeJSON(string(line)) + "\n")
	} else {
		if !first {
			text.WriteString("\n")
		}
		for _, l := range plainFrame(&o, p.selection, p.limit, cli.TableWidth(p.out)) {
			text.WriteString(l.text + "\n")
		}
	}
	_, err := io.WriteString(p.out, text.String())
	return err
}
