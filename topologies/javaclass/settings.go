package javaclass

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Settings are what flume-ng takes from its command line. The rest comes from the
// environment: FLUME_HOME, FLUME_CONF_DIR, FLUME_CLASSPATH, FLUME_JAVA_LIBRARY_PATH,
// JAVA_HOME, JAVA_OPTS, FLUME_JAVA_OPTS, and the homes of Hadoop, HBase and Hive.
type Settings struct {
	// Home is Flume's directory, used if FLUME_HOME is not set.
	Home string
	// Classpath (-C) and PluginsPath (--plugins-path) hold lists separated by colons.
	Classpath, PluginsPath []string
	// Options are JVM options, such as -Xmx1g.
	Options []string
	// Properties are system properties (-D).
	Properties map[string]string
}

// layout is where classes and native libraries are, before any jar is read.
type layout struct {
	home               string // "" if unknown
	classpath, library []string
	pluginDirs         []string // the plugins.d directories, whether or not they exist
}

// layout puts the class path in flume-ng's order, which decides between two copies of a
// class. The configuration directory and Hadoop's paths are added by the Finder.
func (s Settings) layout() layout {
	l := layout{home: cmp.Or(os.Getenv("FLUME_HOME"), s.Home), pluginDirs: split(s.PluginsPath...)}
	if l.home != "" {
		l.classpath = split(filepath.Join(l.home, "lib", "*"))
		if len(l.pluginDirs) == 0 {
			l.pluginDirs = split(filepath.Join(l.home, "plugins.d"))
		}
	}
	l.classpath = slices.Concat(l.classpath, split(s.Classpath...), split(os.Getenv("FLUME_CLASSPATH")))
	for _, dir := range slices.Concat(l.inPlugins("lib"), l.inPlugins("libext")) {
		l.classpath = append(l.classpath, filepath.Join(dir, "*"))
	}
	l.library = append(split(os.Getenv("FLUME_JAVA_LIBRARY_PATH")), l.inPlugins("native")...)
	return l
}

// inPlugins lists the directory called name of each plugin that has one.
func (l layout) inPlugins(name string) []string {
	var dirs []string
	for _, root := range l.pluginDirs {
		plugins, _ := os.ReadDir(root) // a missing directory is reported with a missing class
		for _, p := range plugins {
			if dir := filepath.Join(root, p.Name(), name); !strings.HasPrefix(p.Name(), ".") && isDir(dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// split returns the absolute paths in lists that are separated by colons.
func split(lists ...string) []string {
	var paths []string
	for _, path := range filepath.SplitList(strings.Join(lists, string(os.PathListSeparator))) {
		if abs, err := filepath.Abs(path); err == nil && path != "" {
			paths = append(paths, abs)
		}
	}
	return paths
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// singleJVM are the prefixes of options that open a fixed port. Flume has one JVM, sluice
// may have several, and all but the first would fail to start.
var singleJVM = []string{"-Dcom.sun.management.jmxremote", "-agentlib:jdwp", "-Xrunjdwp"}

func (s Settings) options() []string {
	options := slices.Concat(strings.Fields(os.Getenv("JAVA_OPTS")), strings.Fields(os.Getenv("FLUME_JAVA_OPTS")), s.Options)
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		if option := "-D" + key + "=" + s.Properties[key]; !slices.Contains(options, option) {
			options = append(options, option)
		}
	}
	return slices.DeleteFunc(options, func(option string) bool {
		return slices.ContainsFunc(singleJVM, func(prefix string) bool { return strings.HasPrefix(option, prefix) })
	})
}

// findJava returns the path of the java command.
func findJava() (string, error) {
	if home := os.Getenv("JAVA_HOME"); home != "" {
		path, err := exec.LookPath(filepath.Join(home, "bin", "java"))
		if err != nil {
			return "", fmt.Errorf("JAVA_HOME is %s, which has no bin/java", home)
		}
		return filepath.Abs(path)
	}
	path, err := exec.LookPath("java")
	if err != nil {
		return "", errors.New("JAVA_HOME is not set and there is no java in PATH")
	}
	return path, nil
}

// HomeOf returns Flume's directory if program, as it was called, is a flume-ng in that
// directory's bin, and else "". Links are followed one by one, as each may be that flume-ng.
func HomeOf(program string) string {
	path, err := exec.LookPath(program)
	for hops := 0; err == nil && hops < maxLinks; hops++ {
		dir, _ := filepath.Abs(filepath.Dir(path))
		if home := filepath.Dir(dir); filepath.Base(path) == "flume-ng" && hasFlumeCore(filepath.Join(home, "lib")) {
			return home
		}
		if path, err = os.Readlink(path); !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
	}
	return ""
}

const maxLinks = 16

func hasFlumeCore(lib string) bool {
	files, _ := os.ReadDir(lib)
	return slices.ContainsFunc(files, func(f os.DirEntry) bool { return strings.HasPrefix(f.Name(), "flume-ng-core") })
}
