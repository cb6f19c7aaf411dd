package textfile

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// An Artifact is what copying from a web page, a chat or a word processor has left in a YAML file.
type Artifact struct {
	Line, Column int // from 1; Column counts bytes
	Kind         ArtifactKind
	Problem, Fix string // neither quotes the line, which may hold a secret
}

// ArtifactKind says what an Artifact does to its file.
type ArtifactKind int

// The kinds of artifacts.
const (
	BreaksSyntax ArtifactKind = iota // the parser may fail much later, or see another structure
	InvisibleText
	TypographicQuote
)

// What to say of a line for which IsFence holds.
const (
	FenceProblem = "the line is a Markdown fence"
	FenceFix     = "remove the Markdown fences, and any text outside them"
)

// artifactsMax bounds the result of YAMLArtifacts.
const artifactsMax = 1000

var (
	// literalText matches comments and quoted scalars, where any character may be meant.
	literalText  = regexp.MustCompile(`(^|\s)#.*|\B"(\\.|[^"\\])*"|\B'[^']*'`)
	blockScalar  = regexp.MustCompile(`[:-] +[|>][-+\d]* *$`)
	beforeSyntax = regexp.MustCompile(`^[ -]*([^:]*:)?$`)
	openingQuote = regexp.MustCompile(`(?:^[ -]*|: +|[\[{](?:.*,)? *)([“”„‘’])`)
	wrongDash    = regexp.MustCompile(`^ *([–—−•]) `)
	wrongColon   = regexp.MustCompile(`^[ -]*[\w.-]+(：)`)
)

// IsFence reports whether line opens or closes a block of code in Markdown.
func IsFence(line string) bool {
	line = strings.TrimSpace(line)
	return strings.HasPrefix(line, "```") || strings.HasPrefix(line, "~~~")
}

// Artifacts has at most one for each line, in their order.
type Artifacts []Artifact

// YAMLArtifacts searches a [Clean] text, which need not parse. It can mistake text for an
// artifact, so use it to explain an error and not to refuse a file.
func YAMLArtifacts(text []byte) (found Artifacts) {
	number := 0
	blockIndent := -1 // of the line that began the current block scalar
	for line := range strings.SplitSeq(string(text), "\n") {
		number++
		if a, ok := invalidByteIn(line); ok { // the parser refuses it in comments and quotes too
			a.Line = number
			return append(found, a)
		}
		indent := len(line) - len(strings.TrimLeft(line, " "))
		if blockIndent >= 0 && (indent > blockIndent || indent == len(line)) {
			continue
		}
		line = literalText.ReplaceAllStringFunc(line, func(s string) string { return strings.Repeat(" ", len(s)) })
		blockIndent = -1
		if blockScalar.MatchString(line) {
			blockIndent = indent
		}
		if a, ok := artifactIn(line); ok && len(found) < artifactsMax {
			a.Line = number
			found = append(found, a)
		}
	}
	return found
}

func invalidByteIn(line string) (Artifact, bool) {
	for at, r := range line {
		switch {
		case r != utf8.RuneError, strings.HasPrefix(line[at:], string(r)):
		case line[at] == 0xa0:
			return Artifact{Column: at + 1, Problem: "the line has a no-break space in Latin-1", Fix: "retype it with plain spaces, and save the file as UTF-8"}, true
		default:
			return Artifact{Column: at + 1, Problem: "the line is not UTF-8", Fix: "save the file as UTF-8"}, true
		}
	}
	return Artifact{}, false
}

func artifactIn(line string) (Artifact, bool) {
	if IsFence(line) {
		return Artifact{Column: 1, Problem: FenceProblem, Fix: FenceFix}, true
	}
	if utf8.RuneCountInString(line) == len(line) {
		return Artifact{}, false
	}
	if at, name := Invisible(line); at >= 0 {
		a := Artifact{Column: at + 1, Problem: "the line has the invisible character " + name, Fix: "retype it with plain spaces, and any other line that has it"}
		if !beforeSyntax.MatchString(line[:at]) {
			a.Kind = InvisibleText
		}
		return a, true
	}
	if m := wrongDash.FindStringSubmatchIndex(line); m != nil {
		return Artifact{Column: m[2] + 1, Problem: "the list item begins with " + line[m[2]:m[3]], Fix: "write a plain hyphen"}, true
	}
	if m := wrongColon.FindStringSubmatchIndex(line); m != nil {
		return Artifact{Column: m[2] + 1, Problem: "the key ends with a full-width colon", Fix: "write a plain colon and a space"}, true
	}
	if m := openingQuote.FindStringSubmatchIndex(line); m != nil {
		problem := "the typographic quote " + line[m[2]:m[3]] + " is part of the text"
		return Artifact{Column: m[2] + 1, Kind: TypographicQuote, Problem: problem, Fix: `write straight quotes: " or '`}, true
	}
	return Artifact{}, false
}

// String is the problem and its fix.
func (a Artifact) String() string { return a.Problem + "; " + a.Fix }

// At returns the artifact in a line.
func (all Artifacts) At(line int) (Artifact, bool) {
	for _, a := range all {
		if a.Line == line {
			return a, true
		}
	}
	return Artifact{}, false
}

// Breaking returns the first artifact that breaks the syntax, which can explain an error in any line.
func (all Artifacts) Breaking() (Artifact, bool) {
	for _, a := range all {
		if a.Kind == BreaksSyntax {
			return a, true
		}
	}
	return Artifact{}, false
}
