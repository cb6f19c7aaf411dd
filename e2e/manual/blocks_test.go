package manual

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// notRunMax bounds the blocks of the whole manual that these tests do not run.
// packaging/test covers the three of the install page.
const notRunMax = 15

var (
	fileComment = regexp.MustCompile(`^# ([\w-]+\.(conf|conf\.mapping|properties|ya?ml))$`)
	systemPath  = regexp.MustCompile(`(^|[\s='">])/(backups?|data|etc|home|mnt|opt|root|run|srv|tmp|usr|var)\b`)
)

// fileName is the name under which a configuration block is saved, or "".
func (b docBlock) fileName() string {
	if len(b.lines) == 0 || b.language != "properties" && b.language != "yaml" {
		return ""
	}
	if name := fileComment.FindStringSubmatch(b.lines[0]); name != nil {
		return name[1]
	}
	return ""
}

// unindented is text without indentation, so that a quotation compares equal to its source.
func unindented(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if line = strings.Join(strings.Fields(line), " "); line != "" {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

// testedExamples is the source of all test files that have an Example or are named example_*, and of
// the programs that packaging/test/testcontainers.sh runs, unindented.
func testedExamples(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, path := range filesOf(t, repository) {
		program := strings.HasPrefix(path, "packaging/test/testcontainers/") && strings.Contains(path, ".")
		if !program && (!strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "e2e/")) {
			continue
		}
		text, err := fs.ReadFile(repository, path)
		if err != nil {
			t.Fatal(err)
		}
		if program || strings.Contains(path, "/example_") || strings.Contains(string(text), "\nfunc Example") {
			all.WriteString(unindented(string(text)))
		}
	}
	return all.String()
}

var elision = regexp.MustCompile(`(?m)^(//|#) (\.\.\.|…)\n`)

// uncheckedBlocks reports the blocks that break the conventions listed in run_test.go.
func uncheckedBlocks(p docPage, examples string) (errs []error) {
	for _, b := range p.blocks {
		switch b.language {
		case "text", "mermaid":
		case "sh":
			for i, line := range b.lines {
				if !b.notRun() && systemPath.MatchString(line) {
					errs = append(errs, p.errorf(b.line+1+i, "a command that is run must use relative paths"))
				}
			}
		case "properties", "yaml":
			if !b.notRun() && b.fileName() == "" {
				errs = append(errs, p.errorf(b.line, `the first line must name the file, as in "# flume.conf"`))
			}
		case "json":
			if !b.notRun() && !json.Valid([]byte(b.text())) {
				errs = append(errs, p.errorf(b.line, "the block is not valid JSON"))
			}
		case "go", "java", "js", "python":
			for _, part := range elision.Split(unindented(b.text()), -1) {
				if !b.notRun() && !strings.Contains(examples, part) {
					errs = append(errs, p.errorf(b.line, "this code is in no test file with an Example:\n%s", part))
				}
			}
		default:
			errs = append(errs, p.errorf(b.line, "unknown language %q: use sh, properties, yaml, json, go, java, js, python, mermaid or text", b.language))
		}
	}
	return errs
}

var (
	// The words after sluice that may name a command, and the rest of that command line.
	sluiceCommand = regexp.MustCompile(`(?:^|[\s(/])sluice((?: [a-z][a-z-]*)+)( [^|;&#)]*|$)`)
	flagInUse     = regexp.MustCompile(`\s(--[a-z][\w.-]*|-[a-zA-Z])`)
	quoted        = regexp.MustCompile(`"[^"]*"|'[^']*'`)
)

// helpTexts caches the binary's --help by the words of a command.
type helpTexts map[string]string

// check compares the commands and flags on a line with the binary's help. It runs nothing else.
func (h helpTexts) check(line string) error {
	for _, use := range sluiceCommand.FindAllStringSubmatch(quoted.ReplaceAllString(line, "X"), -1) {
		command, help := "sluice", h.of("sluice")
		for word := range strings.FieldsSeq(use[1]) {
			if !strings.Contains(help, command+" [command]") {
				break // the rest are arguments
			}
			if !strings.Contains(help, "\n  "+word+" ") {
				return fmt.Errorf("%s has no command %q", command, word)
			}
			command += " " + word
			help = h.of(command)
		}
		for _, flag := range flagInUse.FindAllStringSubmatch(use[2], -1) {
			if !h.takes(command, flag[1]) {
				return fmt.Errorf("%s has no flag %s", command, flag[1])
			}
		}
	}
	return nil
}

func (h helpTexts) of(command string) string {
	if _, ok := h[command]; !ok {
		out, _ := exec.Command(harness.Binary(), append(strings.Fields(command)[1:], "--help")...).Output()
		h[command] = string(out)
	}
	return h[command]
}

func (h helpTexts) takes(command, flag string) bool {
	if strings.Contains(h.of(command), " "+flag+" ") || strings.Contains(h.of(command), " "+flag+",") {
		return true
	}
	// A hidden flag is known to the parser only. It may take the first --help for its value.
	out, _ := exec.Command(harness.Binary(), append(strings.Fields(command)[1:], flag, "--help", "--help")...).CombinedOutput()
	return !strings.Contains(string(out), "unknown flag") && !strings.Contains(string(out), "unknown shorthand flag")
}

// unknownCommands checks the commands in sh blocks, and those in backticks.
func unknownCommands(p docPage, help helpTexts) (errs []error) {
	check := func(line int, text string) {
		if err := help.check(text); err != nil {
			errs = append(errs, p.errorf(line, "%v", err))
		}
	}
	for _, b := range p.blocks {
		for i := 0; b.language == "sh" && i < len(b.lines); i++ {
			first, text := i, b.lines[i]
			for ; strings.HasSuffix(text, `\`) && i+1 < len(b.lines); i++ {
				text = strings.TrimSuffix(text, `\`) + b.lines[i+1]
			}
			text, _, _ = strings.Cut(text, "# ")
			check(b.line+1+first, text)
		}
	}
	for i, line := range p.prose {
		for _, span := range mdCode.FindAllStringSubmatch(line, -1) {
			if strings.HasPrefix(span[1], "sluice ") {
				check(i+1, span[1])
			}
		}
	}
	return errs
}

func TestDocsBlocksFollowTheConventions(t *testing.T) {
	examples := testedExamples(t)
	var notRun []string
	for _, p := range pagesOf(t, repository, inManual) {
		reportAll(t, uncheckedBlocks(p, examples))
		for _, b := range p.blocks {
			if b.notRun() {
				notRun = append(notRun, fmt.Sprintf("%s:%d", p.path, b.line))
			}
		}
	}
	if len(notRun) > notRunMax {
		t.Errorf("%d blocks are not run, want at most %d: %s", len(notRun), notRunMax, strings.Join(notRun, " "))
	}
}

func TestDocsNameOnlyRealCommandsAndFlags(t *testing.T) {
	help := helpTexts{}
	for _, p := range pagesOf(t, repository, pagesToRun) {
		reportAll(t, unknownCommands(p, help))
	}
}

// fenced makes a page of lines in which three apostrophes stand for a fence.
func fenced(t *testing.T, lines ...string) docPage {
	t.Helper()
	page, err := parsePage("p.md", strings.ReplaceAll(strings.Join(lines, "\n"), "'''", "```"))
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func TestDocsCheckFindsBadBlocksAndCommands(t *testing.T) {
	page := fenced(t,
		"'''", "'''",
		"'''yaml", "a: b", "'''",
		"'''go", "  known()", "// ...", "invented()", "'''",
		"'''sh", "sluice check /var/lib/sluice", "'''",
		"<!-- not run: needs a disk -->",
		"'''sh", `go run ./cmd/sluice check /var/lib/sluice \`, "  --fast", "sluice topic make orders", "'''",
		"`sluice topic create orders --partitions N`, `sluice topic list -Z`")
	wantErrors(t, uncheckedBlocks(page, "known()\n"),
		"p.md:1: unknown language", "p.md:3: the first line", "p.md:6: this code", "p.md:12: a command that is run")
	wantErrors(t, unknownCommands(page, helpTexts{}),
		"p.md:16: sluice check has no flag --fast", `p.md:18: sluice topic has no command "make"`, "p.md:20: sluice topic list has no flag -Z")
}
