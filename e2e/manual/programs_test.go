package manual

import (
	"io/fs"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const (
	// toolsSection says where to get the programs that the image lacks.
	toolsSection = "#programs-that-are-not-included"
	toolsPage    = "docs/reference/kafka-tools.md"
)

// usualPrograms are in the image, or come with any Linux host that a page is about.
var usualPrograms = strings.Fields(`sluice apt awk base64 cat curl echo grep gzip head install kill ls mkdir printf sed seq sleep systemctl tail useradd xargs
	break cd do done else exit export fi for if read then true umask until while`)

// otherPrograms count wherever the prose names them. Those in sh blocks need no entry.
var otherPrograms = strings.Fields("kcat keytool kinit klist openssl jq setfattr rsync")

var (
	kafkaTool   = regexp.MustCompile(`^(kafka|connect|zookeeper)-[a-z-]+$`)
	programName = regexp.MustCompile(`^[a-z][a-z0-9.-]*$`)
	shellText   = regexp.MustCompile(`(?s)<<-?'?EOF'?.*?\nEOF|"(?:[^"\\]|\\.)*"|'[^']*'|\\\n|(?:^|\s)#[^\n]*`)
	shellBreak  = regexp.MustCompile(`[\n|;&(]|\b(do|then|until|while) `)
)

// includedTools are Kafka's tools that work in the image.
func includedTools(t *testing.T) []string {
	dir := t.TempDir()
	out, err := exec.Command(harness.Binary(), "install-links", dir).Output()
	harness.Must(t, err)
	scripts, err := fs.Glob(repository, "packaging/image/files/kafka-*")
	harness.Must(t, err)
	return strings.Fields(strings.NewReplacer(dir+"/", "", "packaging/image/files/", "").Replace(string(out) + strings.Join(scripts, " ")))
}

// missingTools are those for which the image has only a message.
func missingTools(t *testing.T) []string {
	text, err := fs.ReadFile(repository, "packaging/image/files/missing-tools.txt")
	harness.Must(t, err)
	return strings.Fields(string(text))
}

// programsOf returns the programs that a page runs or names, each with a line on which it does.
func programsOf(p docPage, missing []string) map[string]int {
	found, script := map[string]int{}, p.script()
	for _, b := range p.blocks {
		if b.language != "sh" {
			continue
		}
		for _, command := range shellBreak.Split(shellText.ReplaceAllString(b.text(), " X"), -1) {
			words := strings.Fields(command)
			if len(words) > 0 && programName.MatchString(words[0]) && !strings.Contains(script, words[0]+"() {") {
				found[strings.TrimSuffix(words[0], ".sh")] = b.line
			}
		}
	}
	for i, line := range p.prose {
		for _, span := range mdCode.FindAllStringSubmatch(line, -1) {
			first, arguments, _ := strings.Cut(span[1], " ")
			name := strings.TrimSuffix(first, ".sh")
			isCommand := arguments != "" && (kafkaTool.MatchString(name) || slices.Contains(otherPrograms, name))
			if isCommand || slices.Contains(missing, name) {
				found[name] = i + 1
			}
		}
	}
	return found
}

// unlocatedPrograms reports the programs for which a page has neither a link of their own,
// as in [kcat](https://...), nor one to toolsSection, where located lists them.
func unlocatedPrograms(p docPage, included, missing []string, located string) (errs []error) {
	text := strings.ToLower(strings.Join(p.prose, "\n"))
	programs := programsOf(p, missing)
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		ownLink := regexp.MustCompile("\\[`?" + regexp.QuoteMeta(name) + "\\b[^\\]]*\\]\\(https://")
		switch {
		case slices.Contains(included, name), slices.Contains(usualPrograms, name), ownLink.MatchString(text):
		case (p.path == toolsPage || strings.Contains(text, toolsSection+")")) && strings.Contains(located, "`"+name+"`"):
		default:
			errs = append(errs, p.errorf(programs[name], "%s is not in the image: link to its site, or to %s%s and list it there", name, toolsPage, toolsSection))
		}
	}
	return errs
}

func locatedPrograms(t *testing.T) string {
	page, err := fs.ReadFile(repository, toolsPage)
	harness.Must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Programs that are not included\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}

func TestDocsSayWhereToGetTheProgramsThatTheImageLacks(t *testing.T) {
	included, missing, located := includedTools(t), missingTools(t), locatedPrograms(t)
	for _, p := range pagesOf(t, repository, inManual) {
		if !strings.HasPrefix(p.path, "docs/internals/") { // those are for developers
			reportAll(t, unlocatedPrograms(p, included, missing, located))
		}
	}
	for _, name := range missing {
		if slices.Contains(included, name) {
			t.Errorf("%s is built in, and the image replaces it by a message", name)
		}
	}
}

// A message has no link, so it says whose tool it means; the tool's stand-in in the image says the rest.
func TestMessagesSayThatAMissingToolIsKafkas(t *testing.T) {
	inString := regexp.MustCompile(`"[^"]*\b(` + strings.Join(missingTools(t), "|") + `)(\.sh)? [^"]*"`)
	for _, path := range filesOf(t, repository) {
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "e2e/") {
			continue
		}
		source, err := fs.ReadFile(repository, path)
		harness.Must(t, err)
		for line := range strings.Lines(string(source)) {
			if strings.Contains(line, "kafka-") && inString.MatchString(line) && !strings.Contains(line, "with Kafka's tools") {
				t.Errorf(`%s: want "with Kafka's tools" in %s`, path, inString.FindString(line))
			}
		}
	}
}

func TestDocsCheckFindsProgramsWithoutASource(t *testing.T) {
	page := fenced(t,
		"Run `kafka-features`, `kafka-topics --list`, `kafka-new --all` or `openssl rand`, and get [DuckDB](https://duckdb.org).",
		"'''sh", `echo "a | b" | kcat -P # or; else`, "duckdb", "'''")
	check := func(p docPage) []error {
		return unlocatedPrograms(p, []string{"kafka-topics"}, []string{"kafka-features"}, "`kafka-features`, `kcat`")
	}
	wantErrors(t, check(page), "p.md:1: kafka-features is not", "p.md:1: kafka-new is not", "p.md:2: kcat is not", "p.md:1: openssl is not")
	page.prose = append(page.prose, "[Get them](kafka-tools.md"+toolsSection+")")
	wantErrors(t, check(page), "p.md:1: kafka-new is not", "p.md:1: openssl is not")
}
