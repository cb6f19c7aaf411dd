package serverprops

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

const (
	providerPackage = "org.apache.kafka.common.config.provider."
	strimziPackage  = "io.strimzi.kafka."
)

// reference is Kafka's ${PROVIDER:[PATH:]KEY}.
var reference = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)

var errProviderClass = errors.New("a provider's class must be Kafka's FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider: Java plug-ins cannot be loaded")

// provider looks up one reference.
type provider func(path, key string) (string, error)

// providers are those that config.providers declares, by name.
type providers map[string]provider

func (t *translation) providers(properties map[string]flume.Property) providers {
	all := providers{}
	for _, name := range configs.Members(properties["config.providers"].Value) {
		prefix := "config.providers." + name + "."
		get := func(key string) string { return strings.TrimSpace(properties[prefix+key].Value) }
		allowed := configs.Members(get("param.allowed.paths"))
		switch get("class") {
		case providerPackage + "FileConfigProvider":
			all[name] = within(allowed, fromProperties)
		case providerPackage + "DirectoryConfigProvider":
			all[name] = within(allowed, fromDirectory)
		case strimziPackage + "KubernetesSecretConfigProvider":
			all[name] = fromKubernetes(t.in, "secrets", cmp.Or(get("param.separator"), "\n"))
		case strimziPackage + "KubernetesConfigMapConfigProvider":
			all[name] = fromKubernetes(t.in, "configmaps", cmp.Or(get("param.separator"), "\n"))
		case providerPackage + "EnvVarConfigProvider", strimziPackage + "EnvVarConfigProvider":
			pattern, err := regexp.Compile("^(?:" + cmp.Or(get("param.allowlist.pattern"), ".*") + ")$")
			if err != nil {
				t.fail(prefix+"param.allowlist.pattern", err.Error(), "")
				continue
			}
			all[name] = t.fromEnvironment(pattern)
		default: // an error only for a line that refers to it
			t.cannotApply(t.Line(t.firstSet(prefix+"class", "config.providers")), "", codeUnsupported, errProviderClass.Error(), "")
			all[name] = func(string, string) (string, error) { return "", errProviderClass }
		}
	}
	return all
}

// resolve replaces the references in text. Kafka keeps one that it cannot resolve as
// literal text; that could become a known password, so here it is an error.
func (all providers) resolve(text string) (string, error) {
	var failed error
	value := reference.ReplaceAllStringFunc(text, func(whole string) string {
		m := reference.FindStringSubmatch(whole)
		lookup, declared := all[m[1]]
		if !declared {
			if slices.Contains([]string{"file", "env", "dir", "directory"}, m[1]) {
				failed = cmp.Or(failed, fmt.Errorf("the provider %q is not declared; add it to config.providers", m[1]))
			}
			return whole
		}
		found, err := lookup(m[2], m[3])
		failed = cmp.Or(failed, err)
		return found
	})
	return strings.TrimSpace(value), failed
}

// within restricts a provider to allowed.paths, if there are any.
func within(allowed []string, lookup provider) provider {
	return func(path, key string) (string, error) {
		inside := func(dir string) bool {
			rel, err := filepath.Rel(dir, path)
			return err == nil && filepath.IsLocal(rel)
		}
		if len(allowed) > 0 && !slices.ContainsFunc(allowed, inside) {
			return "", fmt.Errorf("%q is outside the provider's allowed.paths", path)
		}
		return lookup(path, key)
	}
}

func fromProperties(path, key string) (string, error) {
	properties, faults, err := readProperties(path)
	if err != nil {
		return "", err
	}
	if len(faults) > 0 {
		return "", errors.New(faults[0].String())
	}
	for _, p := range slices.Backward(properties) {
		if p.Key == key {
			return p.Value, nil
		}
	}
	return "", fmt.Errorf("%s has no property %q", path, key)
}

func fromDirectory(path, key string) (string, error) {
	if key != filepath.Base(key) {
		return "", fmt.Errorf("%q is not the name of a file in %s", key, path)
	}
	data, err := textfile.Read(filepath.Join(path, key), fileBytesMax)
	return string(data), err
}

func (t *translation) fromEnvironment(allowed *regexp.Regexp) provider {
	return func(path, key string) (string, error) {
		value, set := t.in.Environ[key]
		t.referred = append(t.referred, key)
		switch {
		case path != "":
			return "", errors.New("a reference to the environment has no path; write ${PROVIDER:NAME}")
		case !allowed.MatchString(key):
			return "", fmt.Errorf("the variable %q does not match the provider's allowlist.pattern", key)
		case !set:
			return "", fmt.Errorf("the environment variable %q is not set", key)
		}
		return value, nil
	}
}
