package configs

import (
	"fmt"
	"strings"
	"unicode"
)

// AtStart reads the configs of brokers that a node is started with: name=value,
// with white space between them. A value that holds white space stands in single or
// double quotes. Those that could never count are refused.
func AtStart(text string) (map[string]string, error) {
	values := map[string]string{}
	secret := "" // the config before, if it is one: an unquoted secret spills into the next word
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		word := text[:wordEnd(text)]
		name, _, ok := strings.Cut(word, "=")
		c, known := Broker.Find(name)
		switch _, twice := values[name]; {
		case secret != "" && (!ok || !known):
			return nil, fmt.Errorf("what follows %s is no config; put a value with spaces in quotes: NAME='VALUE'", secret)
		case strings.Contains(name, ":"): // what follows may be a secret
			return nil, fmt.Errorf("%q has a colon; write NAME=VALUE", name[:strings.Index(name, ":")])
		case !ok:
			return nil, fmt.Errorf("%q is not NAME=VALUE", word)
		case twice:
			return nil, fmt.Errorf("%s is given twice", name)
		case known && c.ReadOnly && !c.AtStart:
			return nil, fmt.Errorf("%s follows from the node's other settings: use %s", name, c.Flag)
		}
		var value string
		if value, text, ok = cutValue(text[len(name)+1:]); !ok {
			return nil, fmt.Errorf("%s: the value needs a closing quote, then a space or the end", name)
		}
		if err := Broker.Check(name, value); err != nil {
			return nil, err
		}
		values[name], secret = c.Plain(value), ""
		if c.Sensitive {
			secret = name
		}
	}
	return values, nil
}

func wordEnd(text string) int {
	if at := strings.IndexFunc(text, unicode.IsSpace); at >= 0 {
		return at
	}
	return len(text)
}

// cutValue splits text after its first word, or after the quoted text it begins with.
func cutValue(text string) (value, rest string, ok bool) {
	if text == "" || text[0] != '\'' && text[0] != '"' {
		return text[:wordEnd(text)], text[wordEnd(text):], true
	}
	value, rest, ok = strings.Cut(text[1:], text[:1])
	return value, rest, ok && wordEnd(rest) == 0
}
