// Package jaas reads Java's login configurations: a value of Kafka's sasl.jaas.config,
// and the file that -Djava.security.auth.login.config names.
//
// Any word of such a text may be part of a password, so errors give a place and quote nothing.
package jaas

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

const textMax = 1 << 20 // bytes of a value or a file

// Entry is one login module with its options.
type Entry struct {
	Module  string // the class, with its package
	Flag    string // required, requisite, sufficient or optional
	Options map[string]string
}

// Class is the module without its package: "ScramLoginModule".
func (e Entry) Class() string { return e.Module[strings.LastIndexByte(e.Module, '.')+1:] }

// Bool reports whether an option is "true" in any case, as login modules read it.
func (e Entry) Bool(option string) bool { return strings.EqualFold(e.Options[option], "true") }

// Format prints an entry without its options, whatever the verb.
func (e Entry) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "%s %s (%d options)", e.Module, e.Flag, len(e.Options))
}

// Parse reads a value of sasl.jaas.config. Like Kafka, it wants exactly one entry:
//
//	MODULE FLAG NAME="VALUE" ...;
func Parse(text string) (Entry, error) {
	if len(text) > textMax {
		return Entry{}, fmt.Errorf("longer than %d bytes", textMax)
	}
	p := newParser("", text, valueWord)
	entry, err := p.entry()
	if err == nil && p.token.kind != end {
		err = p.fail("want exactly one login module, and nothing after its ';'")
	}
	return entry, err
}

// File is a login configuration file: the entries of each section, such as KafkaClient.
type File map[string][]Entry

// ParseFile reads sections of the form
//
//	NAME { MODULE FLAG NAME="VALUE" ...; ... };
//
// In values, ${NAME} is replaced from the system properties. name is for errors.
func ParseFile(name, text string, system Properties) (File, error) {
	if len(text) > textMax {
		return nil, fmt.Errorf("%s: longer than %d bytes", name, textMax)
	}
	p := newParser(name, string(textfile.Clean([]byte(text))), fileWord)
	p.expand = system.expand
	file := File{}
	for p.token.kind != end {
		if _, again := file[p.token.text]; again && p.token.kind == word {
			return nil, p.fail("a second section of this name; remove one")
		}
		section, entries, err := p.section()
		if err != nil {
			return nil, err
		}
		file[section] = entries
	}
	return file, nil
}

// parser has one token of lookahead.
type parser struct {
	scanner
	file   string
	token  token
	expand func(string) (string, error) // nil: values are literal
}

func newParser(file, text string, isWord func(byte) bool) *parser {
	p := &parser{scanner: scanner{text: text, isWord: isWord, unclosed: -1}, file: file}
	p.token = p.scan()
	return p
}

// fail is an error at the current token, or at an earlier unclosed quote, its likely cause.
func (p *parser) fail(why string) error {
	offset := p.token.offset
	if p.unclosed >= 0 {
		offset, why = p.unclosed, "this quote is not closed on its line"
	}
	before := p.text[:offset]
	line, column := strings.Count(before, "\n")+1, offset-strings.LastIndexByte(before, '\n')
	switch {
	case p.file != "":
		return fmt.Errorf("%s:%d:%d: %s", p.file, line, column, why)
	case line > 1:
		return fmt.Errorf("at line %d, character %d: %s", line, column, why)
	}
	return fmt.Errorf("at character %d: %s", column, why)
}

// take consumes a token of this kind and returns its text.
func (p *parser) take(kind int, want string) (string, error) {
	if p.token.kind != kind {
		return "", p.fail("want " + want)
	}
	text := p.token.text
	p.token = p.scan()
	return text, nil
}

func (p *parser) section() (name string, entries []Entry, err error) {
	if name, err = p.take(word, "the name of a section, such as KafkaClient"); err != nil {
		return "", nil, err
	}
	if _, err = p.take('{', "'{' after the name of a section"); err != nil {
		return "", nil, err
	}
	for p.token.kind != '}' && p.token.kind != end {
		entry, err := p.entry()
		if err != nil {
			return "", nil, err
		}
		entries = append(entries, entry)
	}
	if _, err = p.take('}', "'};' at the end of a section"); err == nil {
		_, err = p.take(';', "';' after '}'")
	}
	return name, entries, err
}

func (p *parser) entry() (Entry, error) {
	module, err := p.take(word, "the class of a login module")
	if err != nil {
		return Entry{}, err
	}
	e := Entry{Module: module, Flag: strings.ToLower(p.token.text), Options: map[string]string{}}
	switch e.Flag {
	case "required", "requisite", "sufficient", "optional":
		p.token = p.scan()
	default:
		return Entry{}, p.fail("want required, requisite, sufficient or optional after the login module's class")
	}
	for p.token.kind == word {
		name, value, err := p.option()
		if err != nil {
			return Entry{}, err
		}
		e.Options[name] = value
	}
	if _, err := p.take(';', "';' after the last option"+quoteHint); err != nil {
		return Entry{}, err
	}
	return e, nil
}

const quoteHint = "; put values with spaces, '/' or other punctuation in double quotes"

func (p *parser) option() (name, value string, err error) {
	name = p.token.text
	p.token = p.scan()
	if _, err = p.take('=', "'=' after an option's name"+quoteHint); err != nil {
		return "", "", err
	}
	if p.token.kind == word && p.expand != nil {
		if p.token.text, err = p.expand(p.token.text); err != nil {
			return "", "", p.fail(err.Error())
		}
	}
	value, err = p.take(word, "a value after '='"+quoteHint)
	return name, value, err
}
