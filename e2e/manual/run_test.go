package manual

// The manual is README.md and docs/. Its fenced blocks are checked by language:
//
//	sh                the blocks of a page run in order, as one bash script, in an empty
//	                  directory with sluice on the PATH; every command must succeed
//	properties, yaml  saved under the name in their first line ("# flume.conf") and given to
//	                  sluice validate, unless a command reads them as settings; a mapping file
//	                  is validated with the configuration after it, and a test file by running it
//	text              after <!-- output -->: each line is part of what the last sh block printed
//	json              must parse
//	go, java, js,     is quoted from a test file with an Example or named example_*, or from a program
//	python            of packaging/test/testcontainers; "// ..." or "# ..." leaves lines out
//	mermaid           not checked
//
// <!-- not run: REASON --> on the line before a block exempts it, except from the check of
// sluice's commands and flags. Each page has its own network and process namespaces, so it
// uses the ports it prints and need not stop its servers.
//
// A runbook shows only what the operator types. <!-- setup: COMMAND --> on the line before an sh
// block runs first, in the same shell, to start nodes or stage a failure. Its functions are in
// testdata/setup.sh, and those of a single page, such as recover.md, in testdata/recover.sh.

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const pageTimeout = 3 * time.Minute

func pagesToRun(path string) bool {
	return path == "README.md" || inManual(path) && !tier.Sample()
}

// docPrelude is line 1 of a page's script. It records the line that runs, and ends the script at
// the first failure; a writer killed by SIGPIPE (141), as before head, is none. The README's go
// commands use the binary under test, and in a sample the demo is short.
const docPrelude = `set -Eu -o pipefail; ` +
	`trap '[ $? = 141 ] || exit 1' ERR; ` +
	`go() { case "$*" in ` +
	`"build -o sluice ./cmd/sluice") ln -s "$(command -v sluice)" sluice;; ` +
	`"run ./cmd/sluice demo "*) sluice "${@:3}" $DOCS_DEMO_FLAGS;; ` +
	`*) echo "go $* cannot run outside the repository"; return 1;; esac; }; ` +
	`trap 'echo $LINENO >>"$DOCS_LINES"' DEBUG`

// blockMark is printed before each block's output.
func blockMark(line int) string { return fmt.Sprintf("--- block at line %d ---", line) }

// setupFiles define the functions that the page's setup comments call.
func (p docPage) setupFiles() []string {
	files := []string{"testdata/setup.sh"}
	own := "testdata/" + strings.TrimSuffix(filepath.Base(p.path), ".md") + ".sh"
	if _, err := os.Stat(own); err == nil {
		files = append(files, own)
	}
	return files
}

// script returns a bash script whose line N+1 is line N of the page, or "" if nothing is to run.
func (p docPage) script() string {
	var commands strings.Builder
	for _, b := range p.blocks {
		if b.language == "sh" && !b.notRun() {
			commands.WriteString(b.text() + "\n")
		}
	}
	lines := make([]string, len(p.prose)+1)
	for _, b := range p.blocks {
		switch name := b.fileName(); {
		case b.notRun():
			continue
		case b.language == "sh":
			lines[b.line] = fmt.Sprintf("echo '%s'", blockMark(b.line))
			if setup, ok := strings.CutPrefix(b.comment, "setup: "); ok {
				lines[b.line-1] = setup
			}
		case name != "":
			lines[b.line] = fmt.Sprintf("cat >%s <<'END_OF_BLOCK'", name)
			end := b.line + 1 + len(b.lines)
			lines[end] = "END_OF_BLOCK"
			asSettings := regexp.MustCompile(`(--settings|config)[ =](\./)?` + regexp.QuoteMeta(name))
			if !asSettings.MatchString(commands.String()) && !strings.HasSuffix(name, ".mapping") && !strings.HasSuffix(name, "_test.yaml") {
				lines[b.line] += "; sluice validate " + name
			}
		default:
			continue
		}
		copy(lines[b.line+1:], b.lines)
	}
	if strings.Join(lines, "") == "" {
		return ""
	}
	lines[0] = docPrelude
	for _, file := range p.setupFiles() {
		lines[0] += fmt.Sprintf(`; source "$DOCS_PACKAGE/%s"`, file)
	}
	return strings.Join(lines, "\n") + "\nexit 0\n"
}

// runPage runs the page's script, and compares what it prints with the page's output blocks.
func runPage(t *testing.T, p docPage) []error {
	t.Helper()
	dir := harness.WorkDir(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"bin", "w", "tmp"} {
		harness.Must(t, os.Mkdir(in(name), 0o700))
	}
	sluice, err := filepath.Abs(harness.Binary())
	harness.Must(t, err)
	here, err := os.Getwd()
	harness.Must(t, err)
	harness.Must(t, os.Symlink(sluice, in("bin/sluice")))
	harness.Must(t, os.WriteFile(in("script"), []byte(p.script()), 0o600))
	log, err := os.OpenFile(in("output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	harness.Must(t, err)
	defer func() { _ = log.Close() }()

	demoFlags := ""
	if tier.Sample() {
		demoFlags = "--seconds 1"
	}
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	cmd := harness.Sandboxed(ctx, t, in("script"), []string{
		"PATH=" + in("bin") + ":" + os.Getenv("PATH"), "HOME=" + in("w"), "TMPDIR=" + in("tmp"),
		"DOCS_LINES=" + in("lines"), "DOCS_DEMO_FLAGS=" + demoFlags, "DOCS_PACKAGE=" + here,
	})
	cmd.Dir, cmd.Stdout, cmd.Stderr = in("w"), log, log
	failure := cmd.Run()
	printed, err := os.ReadFile(in("output"))
	harness.Must(t, err)
	if failure == nil {
		return missingOutput(p, string(printed))
	}
	if ctx.Err() != nil {
		failure = fmt.Errorf("not finished after %s", pageTimeout)
	}
	line := 0
	trace, _ := os.ReadFile(in("lines")) // missing if bash did not start
	for word := range strings.FieldsSeq(string(trace)) {
		if n, err := strconv.Atoi(word); err == nil && n > 1 {
			line = n - 1
		}
	}
	const tailBytes = 6000
	return []error{p.errorf(line, "%v; the output ends with:\n%s", failure, printed[max(0, len(printed)-tailBytes):])}
}

func missingOutput(p docPage, printed string) (errs []error) {
	var last string
	for _, b := range p.blocks {
		switch {
		case b.language == "sh":
			_, last, _ = strings.Cut(printed, blockMark(b.line))
			last, _, _ = strings.Cut(last, "--- block at line ")
		case b.comment == "output":
			for i, line := range b.lines {
				if !strings.Contains(unindented(last), strings.TrimSuffix(unindented(line), "\n")) {
					errs = append(errs, p.errorf(b.line+1+i, "this line is not in the output:%s", last))
				}
			}
		}
	}
	return errs
}

// optionalTools may be missing on a developer's machine. The README uses none of them.
var optionalTools = regexp.MustCompile(`\b(curl|kcat|jq|openssl|rsync) `)

func TestDocsRun(t *testing.T) {
	t.Parallel()
	for _, p := range pagesOf(t, repository, pagesToRun) {
		script := p.script()
		if script == "" {
			continue
		}
		t.Run(strings.TrimPrefix(p.path, "docs/"), func(t *testing.T) {
			t.Parallel()
			for _, file := range p.setupFiles() {
				text, err := os.ReadFile(file)
				harness.Must(t, err)
				script += string(text)
			}
			for _, tool := range optionalTools.FindAllStringSubmatch(script, -1) {
				if _, err := exec.LookPath(tool[1]); err != nil && p.path != "README.md" {
					t.Skipf("skipped: the page needs %s", tool[1])
				}
			}
			reportAll(t, runPage(t, p))
		})
	}
}

func TestDocsRunNamesTheLineThatFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		lines []string
		want  string
	}{
		"command":       {[]string{"'''sh", "sleep 600 &", "'''", "'''sh", "yes | head -1", "false | cat", "true", "'''"}, "p.md:6: exit status 1"},
		"setup":         {[]string{"text", "<!-- setup: false -->", "'''sh", "true", "'''"}, "p.md:2: exit status 1"},
		"configuration": {[]string{"text", "'''properties", "# a.conf", "a.sources = r", "'''"}, "p.md:2: exit status 1"},
		"output":        {[]string{"'''sh", "echo a   b", "'''", "<!-- output -->", "'''text", "a b", "c", "'''"}, "p.md:7: this line is not"},
	} {
		t.Run(name, func(t *testing.T) {
			wantErrors(t, runPage(t, fenced(t, c.lines...)), c.want)
		})
	}
}
