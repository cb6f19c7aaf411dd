package interceptor_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/grokpatterns"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// deliberate has the changes to Logstash's definitions that the manual lists.
var deliberate = map[string]*strings.Replacer{
	"MONTHNUM":      strings.NewReplacer("0?[1-9]|1[0-2]", "1[0-2]|0?[1-9]"),
	"SECOND":        strings.NewReplacer("[0-5]?[0-9]|60", "60|[0-5]?[0-9]"),
	"CISCO_ACTION":  strings.NewReplacer("|denied|", "|denied by ACL|denied|"),
	"RT_FLOW_EVENT": strings.NewReplacer("RT_FLOW_TAG", "%{RT_FLOW_TAG}"),
	// Its message is the rest of the line in both.
	"SYSLOGPAMSESSION": strings.NewReplacer("(?: by %{GREEDYDATA})?", ".*"),
}

// renamed gives a field of Logstash the name that go-grok has for it.
var renamed = strings.NewReplacer(
	".ip$", ".address$", "^host.hostname$", "^host.name$", ".body.bytes$", ".body.size$", "^network.protocol$", "^network.protocol.name$",
	"^process.name$", "^process.command$", "^mongodb.", "^db.mongodb.", "^@metadata.", "^metadata.", "?$", "$",
	"^exim.log.message.size$", "^exim.log.message.body.size$", "^source.address$", "^source.host.name$")

// Each of Logstash's patterns gets the samples of its specs, lines that are generated from its
// definition and from ours, and damaged ones. Joni and sluice must agree on whether it is found in
// a line, where, and with which fields.
func TestGrokAgreesWithLogstash(t *testing.T) {
	tier.Long(t)
	home := peers.Home(t, "grok")
	checkout := os.Getenv("SLUICE_LOGSTASH_PATTERNS")
	theirs := logstashPatterns(t, checkout)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	names := slices.Sorted(maps.Keys(theirs))
	lines, groups := specLines(t, checkout), map[string][]grokGroup{}
	var input bytes.Buffer
	for _, name := range names {
		if grokpatterns.Standard()[name] == "" {
			t.Fatalf("%s is missing", name)
		}
		var pattern string
		pattern, groups[name] = expandGrok(theirs, searchFor(name))
		fmt.Fprintf(&input, "P%x\n", pattern)
		for _, definitions := range []map[string]string{theirs, grokpatterns.Standard()} {
			lines[name] = append(lines[name], linesOf(t, random, definitions, name, tier.Count(50, 1000))...)
		}
		for _, line := range lines[name] {
			fmt.Fprintf(&input, "T%x\n", line)
		}
	}
	joni := exec.CommandContext(t.Context(), "java", "-cp", filepath.Join(home, "jars", "*"), "../../../e2e/peers/grok/Search.java")
	joni.Stdin, joni.Stderr = &input, os.Stderr
	output, err := joni.Output()
	if err != nil {
		t.Fatal(err)
	}

	answers := strings.Split(string(output), "\n")
	total, matched, slow := len(answers)-1, 0, 0
	for _, name := range names {
		in, _ := newRejecting(t, "parse", "format", "grok", "pattern", searchFor(name), "timeZone", "UTC")
		before := matched
		for i, line := range lines[name] {
			if answers[i] == "slow" {
				slow++
				continue
			}
			if answers[i] != "none" {
				matched++
			}
			if problem := compareFields(parsed(t, in, line), line, answers[i], groups[name]); problem != "" {
				t.Errorf("%s in %q: %s", name, line, problem)
				break
			}
		}
		if matched == before && !t.Failed() {
			t.Errorf("%s: no line matches", name)
		}
		answers = answers[len(lines[name]):]
	}
	t.Logf("%d patterns, %d lines, of which %d match and %d take Joni too long", len(names), total, matched, slow)
}

// searchFor finds a pattern where a search would, and matches the whole line around it.
func searchFor(name string) string { return `\A(?<_before>.*?)%{` + name + `}(?<_after>.*)` }

func logstashPatterns(t *testing.T, checkout string) map[string]string {
	files, _ := filepath.Glob(filepath.Join(checkout, "patterns", "ecs-v1", "*"))
	if checkout == "" || len(files) == 0 {
		t.Skip("skipped: set SLUICE_LOGSTASH_PATTERNS to a checkout of github.com/logstash-plugins/logstash-patterns-core")
	}
	all := map[string]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^(\w+)[ \t]+(.*)$`).FindAllStringSubmatch(string(text), -1) {
			all[m[1]] = m[2]
			if change := deliberate[m[1]]; change != nil {
				all[m[1]] = change.Replace(m[2])
			}
		}
	}
	return all
}

// specLines returns the string literals in the spec of each pattern.
func specLines(t *testing.T, checkout string) map[string][]string {
	part := regexp.MustCompile(`describe\w*[ (]["'](\w+)["']|'([^'\n]+)'|"((?:[^"\\\n]|\\.)+)"`)
	unescape := strings.NewReplacer(`\t`, "\t", `\"`, `"`, `\\`, `\`)
	files, _ := filepath.Glob(filepath.Join(checkout, "spec", "patterns", "*.rb"))
	lines := map[string][]string{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := ""
		for _, m := range part.FindAllStringSubmatch(string(text), -1) {
			if m[1] != "" {
				name = m[1]
			} else {
				lines[name] = append(lines[name], m[2]+unescape.Replace(m[3]))
			}
		}
	}
	return lines
}

type grokGroup struct{ field, typ string }

var grokPart = regexp.MustCompile(`%\{(\w+)(?::([^:{}]+)(?::(\w+))?)?\}|\(\?P?<([^=!>]+)>`)

// expandGrok puts in the definitions, and numbers the named groups.
func expandGrok(definitions map[string]string, pattern string) (_ string, groups []grokGroup) {
	open := func(field, typ string) string {
		groups = append(groups, grokGroup{strings.Trim(strings.NewReplacer("][", ".", "]", "").Replace(field), "["), typ})
		return fmt.Sprintf("(?<g%d>", len(groups))
	}
	var expand func(string) string
	expand = func(part string) string {
		m, opening := grokPart.FindStringSubmatch(part), "(?:"
		if m[4] != "" {
			return open(m[4], "")
		}
		if m[2] != "" {
			opening = open(m[2], m[3])
		}
		return opening + grokPart.ReplaceAllStringFunc(definitions[m[1]], expand) + ")"
	}
	pattern = grokPart.ReplaceAllStringFunc(pattern, expand)
	return pattern, groups
}

var (
	lookAround = regexp.MustCompile(`\(\?=\(\?<g\d+>\.\*\)\)|\(\?<?[=!][^()]*\)`)
	// toRE2 keeps enough of a pattern to generate its texts.
	toRE2 = strings.NewReplacer("(?>", "(?:", `\h`, "[[:xdigit:]]", `[\p{XDigit}.]`, "[[:xdigit:].]", `\p{XDigit}`, "[[:xdigit:]]",
		"[[:alnum:]]_", "[:alnum:]é_", "{0,63}", "*")
	// noise is what damages a line.
	noise = []rune("0123456789abefxzACFTZ.,:;-+_/\\\"'`@%?=[]()<>{} \t\né中٣€")
)

// linesOf returns up to n texts of a pattern. Half are damaged, or stand between other text.
func linesOf(t *testing.T, random *rand.Rand, definitions map[string]string, name string, n int) (lines []string) {
	pattern, _ := expandGrok(definitions, "%{"+name+"}")
	pattern = strings.NewReplacer("(?= } ntoreturn:) \\}", " } ntoreturn:", "(?= ntoreturn:)", "(?: ntoreturn:)?").Replace(pattern)
	tree, err := syntax.Parse(toRE2.Replace(lookAround.ReplaceAllString(pattern, "")), syntax.Perl|syntax.DotNL)
	if err != nil {
		t.Fatalf("%s: %.200v", name, err)
	}
	for range n {
		line := generate(random, nil, tree)
		for random.IntN(2) == 0 {
			at := []int{0, len(line), random.IntN(len(line) + 1), random.IntN(len(line) + 1)}[random.IntN(4)]
			if random.IntN(3) == 0 && at < len(line) {
				line = slices.Delete(line, at, at+1)
			} else {
				line = slices.Insert(line, at, noise[random.IntN(len(noise))])
			}
		}
		if text := strings.TrimRight(string(line), "\n"); text != "" {
			lines = append(lines, text)
		}
	}
	return lines
}

func generate(random *rand.Rand, text []rune, re *syntax.Regexp) []rune {
	least, most, subs := 1, 1, re.Sub
	switch re.Op {
	case syntax.OpLiteral:
		return append(text, re.Rune...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return append(text, noise[random.IntN(len(noise))])
	case syntax.OpCharClass:
		return append(text, runeOf(random, re.Rune))
	case syntax.OpAlternate:
		subs = subs[random.IntN(len(subs)):][:1]
	case syntax.OpQuest:
		least = 0
	case syntax.OpStar:
		least, most = 0, 4
	case syntax.OpPlus:
		most = 4
	case syntax.OpRepeat:
		least, most = re.Min, min(re.Max, re.Min+5)
		if re.Max > 30 && random.IntN(20) == 0 {
			least, most = re.Max, re.Max+1
		}
	default:
	}
	for range least + random.IntN(max(most, least)-least+1) {
		for _, sub := range subs {
			text = generate(random, text, sub)
		}
	}
	return text
}

// runeOf takes from a large class only what noise has, since engines know different releases of Unicode.
func runeOf(random *rand.Rand, ranges []rune) rune {
	for {
		at := 2 * random.IntN(len(ranges)/2)
		low, high := ranges[at], ranges[at+1]
		r := low + random.Int32N(high-low+1)
		if high > unicode.MaxLatin1 {
			r = noise[random.IntN(len(noise))]
		}
		if low <= r && r <= high && r != '\r' { // parse takes that for the end of a line
			return r
		}
	}
}

// compareFields says how a parsed body differs from Joni's answer, or returns "".
func compareFields(body, line, answer string, groups []grokGroup) string {
	var object map[string]any
	decoder := json.NewDecoder(strings.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&object); err != nil {
		return err.Error()
	}
	if _, failed := object["_parse_error"]; failed != (answer == "none") {
		return fmt.Sprintf("got %s, and Joni finds %s", body, answer)
	}
	if answer == "none" {
		return ""
	}
	got := map[string][]any{}
	flatten(got, "", object)
	seen, offsets := map[string]bool{}, strings.Fields(answer)
	for i, g := range groups {
		start, _ := strconv.Atoi(offsets[2*i])
		end, _ := strconv.Atoi(offsets[2*i+1])
		if start == end || line[start:end] == "-" && g.field != "message" { // sluice leaves those out
			continue
		}
		same := func(v any) bool { return isValueOf(v, line[start:end], g.typ) }
		field := g.field
		if !slices.ContainsFunc(got[field], same) {
			field = strings.Trim(renamed.Replace("^"+field+"$"), "^$")
		}
		if !slices.ContainsFunc(got[field], same) {
			return fmt.Sprintf("got %s, want %s = %q", body, g.field, line[start:end])
		}
		seen[field], seen[strings.Trim(renamed.Replace("^"+g.field+"$"), "^$")] = true, true
	}
	for field := range got {
		if !seen[field] {
			return fmt.Sprintf("got %s, want no %s", body, field)
		}
	}
	return ""
}

func flatten(into map[string][]any, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			flatten(into, strings.TrimPrefix(path+"."+name, "."), member)
		}
	case []any:
		into[path] = value
	default:
		into[path] = []any{value}
	}
}

// isValueOf reports whether sluice makes value of text. It also makes times of those that it can read.
func isValueOf(value any, text, typ string) bool {
	if number, ok := value.(json.Number); ok {
		got, _ := number.Float64()
		want, err := strconv.ParseFloat(text, 64)
		return err == nil && got == want && typ != ""
	}
	if n, err := strconv.Atoi(text); err == nil && typ != "" && strconv.Itoa(n) == text {
		return false
	}
	at, err := eventtime.Auto(time.UTC).Read(text, nil)
	got, _ := time.Parse(time.RFC3339, fmt.Sprint(value))
	return value == text || err == nil && got.Equal(at)
}
