package report

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

// JUnit XML has no standard. This is the subset that CI systems have in common: one
// suite per file, and at most one failure, error or skipped element per case.
type (
	junitRun struct {
		XMLName xml.Name `xml:"testsuites"`
		junitTotals
		Suites []junitSuite `xml:"testsuite"`
	}
	junitTotals struct {
		Name     string `xml:"name,attr"`
		Tests    int    `xml:"tests,attr"`
		Failures int    `xml:"failures,attr"`
		Errors   int    `xml:"errors,attr"`
		Time     string `xml:"time,attr"`
	}
	junitSuite struct {
		junitTotals
		Skipped   int         `xml:"skipped,attr"`
		Timestamp string      `xml:"timestamp,attr,omitempty"`
		Cases     []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Name    string     `xml:"name,attr"`
		Class   string     `xml:"classname,attr"`
		Time    string     `xml:"time,attr"`
		File    string     `xml:"file,attr,omitempty"`
		Line    int        `xml:"line,attr,omitempty"`
		Skipped *junitText `xml:"skipped"`
		Error   *junitText `xml:"error"`
		Failure *junitText `xml:"failure"`
		Output  *junitText `xml:"system-out"`
	}
	junitText struct {
		Message string `xml:"message,attr,omitempty"`
		Body    string `xml:",cdata"`
	}
)

// WriteJUnit writes the run as JUnit XML. Characters that XML cannot hold are written
// as Go escapes. A file that could not be run, and an interruption, are cases with an
// error, so that no CI system shows such a run as green.
func WriteJUnit(w io.Writer, r *Run) error {
	files, totals := r.Files, r.Totals()
	if r.Interrupted && totals.Errors == 0 {
		interruption := Test{Name: "interrupted", Status: Errored, Failures: []Failure{{Message: "the run was interrupted"}}}
		files = append(files[:len(files):len(files)], File{Path: "sluice test", Tests: []Test{interruption}})
		totals.Errors++
	}
	doc := junitRun{junitTotals: totalsJUnit("sluice test", totals, r.Duration)}
	started := r.Started
	for i := range files {
		suite := suiteJUnit(&files[i])
		if !r.Started.IsZero() {
			suite.Timestamp = started.UTC().Format("2006-01-02T15:04:05")
			started = started.Add(files[i].Duration)
		}
		doc.Suites = append(doc.Suites, suite)
	}
	text, err := xml.MarshalIndent(doc, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, text)
	return err
}

func totalsJUnit(name string, t Totals, d time.Duration) junitTotals {
	return junitTotals{xmlLine(name), t.Passed + t.Failed + t.Errors + t.Skipped, t.Failed, t.Errors, junitTime(d)}
}

func suiteJUnit(f *File) junitSuite {
	totals := f.Totals()
	suite := junitSuite{junitTotals: totalsJUnit(f.Path, totals, f.Duration), Skipped: totals.Skipped}
	if len(f.Errors) > 0 {
		suite.Cases = append(suite.Cases, caseJUnit(f, &Test{Name: "load the test file", Status: Errored, Failures: f.Errors}))
	}
	for i := range f.Tests {
		suite.Cases = append(suite.Cases, caseJUnit(f, &f.Tests[i]))
	}
	return suite
}

func caseJUnit(f *File, t *Test) junitCase {
	c := junitCase{Name: xmlLine(t.Name), Class: xmlLine(f.Path), Time: junitTime(t.Duration), File: xmlLine(f.Path), Line: t.Line}
	facts := factsText(t)
	// Some readers show only the body of a failure, so the seed and the replay command are in it too.
	problem := &junitText{
		Message: xmlLine(strings.Join(convert(t.Failures, func(f Failure) string { return f.Message }), "; ")),
		Body:    nonCharacters.Replace(paragraphs(failuresText(t.Failures), facts)),
	}
	switch t.Status {
	case Passed:
	case Failed:
		c.Failure = problem
	case Skipped:
		c.Skipped = &junitText{Message: xmlLine(strings.Join(t.Notes, "; "))}
		return c
	default:
		c.Error = problem
	}
	if t.TimelineFile != "" {
		facts += "[[ATTACHMENT|" + terminal.Escape(t.TimelineFile) + "]]\n" // Jenkins and GitLab link it
	}
	if facts != "" {
		c.Output = &junitText{Body: nonCharacters.Replace(facts)}
	}
	return c
}

func junitTime(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }

// nonCharacters escapes the two code points that are safe for a terminal and illegal in XML.
var nonCharacters = strings.NewReplacer("\ufffe", `\ufffe`, "\uffff", `\uffff`)

// xmlLine is s as one line of characters that XML allows.
func xmlLine(s string) string { return nonCharacters.Replace(terminal.Escape(s)) }
