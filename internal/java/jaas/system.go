package jaas

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// FileProperty is the system property that names the login configuration file.
const FileProperty = "java.security.auth.login.config"

// Properties are Java's system properties, as given by -DNAME=VALUE.
type Properties map[string]string

// FromEnvironment collects the -D options that the launch scripts of Flume and Kafka would
// give the JVM: those in JAVA_TOOL_OPTIONS, JAVA_OPTS and KAFKA_OPTS. Later ones win.
func FromEnvironment(getenv func(string) string) Properties {
	properties := Properties{}
	for _, variable := range []string{"JAVA_TOOL_OPTIONS", "JAVA_OPTS", "KAFKA_OPTS"} {
		for option := range strings.FieldsSeq(getenv(variable)) {
			if definition, ok := strings.CutPrefix(option, "-D"); ok {
				name, value, _ := strings.Cut(definition, "=")
				properties[name] = value
			}
		}
	}
	return properties
}

// Load reads the file that [FileProperty] names by a path or a file: URL.
// It returns nil if the property is not set.
func Load(system Properties) (File, error) {
	path := strings.TrimPrefix(system[FileProperty], "=") // "==" makes it Java's only such file
	if path == "" {
		return nil, nil
	}
	path, err := system.expand(path)
	if err != nil {
		return nil, fmt.Errorf("-D%s: %w", FileProperty, err)
	}
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" {
		path = u.Path + u.Opaque
	} else if strings.Contains(path, "://") {
		return nil, errors.New("-D" + FileProperty + ": want a path or a file: URL")
	}
	text, err := textfile.ReadRegular(path, textMax)
	if err != nil {
		return nil, fmt.Errorf("-D%s: %w", FileProperty, err)
	}
	return ParseFile(path, string(text), system)
}

var errUnsetProperty = errors.New("this value has a ${NAME} that is no system property; set it with -DNAME=VALUE")

// expand replaces each ${NAME}. As in Java, ${{...}} and an unclosed ${ stay as they are.
func (p Properties) expand(text string) (string, error) {
	var b strings.Builder
	for b.Len() <= textMax {
		before, rest, _ := strings.Cut(text, "${")
		closer, literal := "}", strings.HasPrefix(rest, "{")
		if literal {
			closer = "}}"
		}
		name, after, closed := strings.Cut(rest, closer)
		if !closed {
			return b.String() + text, nil
		}
		value, ok := "${"+name+closer, true
		if !literal {
			value, ok = p.lookup(name)
		}
		if !ok {
			return "", errUnsetProperty
		}
		b.WriteString(before + value)
		text = after
	}
	return "", fmt.Errorf("this value expands to more than %d bytes", textMax)
}

// lookup also knows the properties that every JVM has and that login files use.
func (p Properties) lookup(name string) (string, bool) {
	if value, ok := p[name]; ok {
		return value, true
	}
	var value string
	switch name {
	case "/", "file.separator":
		value = "/"
	case "user.home":
		value, _ = os.UserHomeDir()
	case "user.dir":
		value, _ = os.Getwd()
	case "user.name":
		value = os.Getenv("USER")
	}
	return value, value != ""
}
