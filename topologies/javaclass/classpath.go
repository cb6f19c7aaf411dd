package javaclass

import (
	"archive/zip"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxEntryBytes bounds what is read of a class file or a manifest.
const maxEntryBytes = 16 << 20

// jarIndex tells which classes a jar may hold. It keeps hashes, because Hadoop's class
// path has some 100,000 classes.
type jarIndex struct {
	size     int64
	modified time.Time
	names    []uint32 // sorted hashes of the file names, without directories
	links    []string // the manifest's Class-Path
	err      error
}

func hashName(file string) uint32 { return crc32.ChecksumIEEE([]byte(path.Base(file))) }

func (j *jarIndex) mayHold(file string) bool {
	_, ok := slices.BinarySearch(j.names, hashName(file))
	return ok
}

func indexJar(jar string, info fs.FileInfo) *jarIndex {
	j := &jarIndex{size: info.Size(), modified: info.ModTime()}
	z, err := zip.OpenReader(jar)
	if err != nil {
		j.err = err
		return j
	}
	defer func() { _ = z.Close() }()
	for _, f := range z.File {
		if strings.HasSuffix(f.Name, ".class") {
			j.names = append(j.names, hashName(f.Name))
		} else if f.Name == "META-INF/MANIFEST.MF" {
			manifest, _ := readEntry(f.Open()) // a damaged manifest only hides its links
			j.links = manifestLinks(filepath.Dir(jar), string(manifest))
		}
	}
	slices.Sort(j.names)
	return j
}

// manifestLinks returns the local files in a manifest's Class-Path, which Java searches too.
func manifestLinks(dir, manifest string) []string {
	var links []string
	for line := range strings.Lines(strings.NewReplacer("\r\n ", "", "\n ", "").Replace(manifest)) {
		list, ok := strings.CutPrefix(line, "Class-Path:")
		if !ok {
			continue
		}
		for _, link := range strings.Fields(list) {
			switch u, err := url.Parse(link); {
			case err != nil || u.Scheme != "" && u.Scheme != "file":
			case filepath.IsAbs(u.Path):
				links = append(links, u.Path)
			case u.Path != "":
				links = append(links, filepath.Join(dir, u.Path))
			}
		}
	}
	return links
}

func readEntry(r io.ReadCloser, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(io.LimitReader(r, maxEntryBytes))
}

// location is a jar, or a directory of classes.
type location struct {
	path string
	jar  *jarIndex // nil for a directory
}

// classpath is a class path with its wildcards expanded.
type classpath struct {
	locations []location
	damaged   []string // "path: reason"
	searched  []string // each entry with what it holds, for messages
}

// scan expands entries. index returns the index of a jar.
func scan(entries []string, index func(string, fs.FileInfo) *jarIndex) *classpath {
	cp, seen := &classpath{}, map[string]bool{}
	var add func(file string) bool
	add = func(file string) bool {
		info, err := os.Stat(file)
		if err != nil || seen[file] {
			return err == nil
		}
		seen[file] = true
		switch {
		case info.IsDir():
			cp.locations = append(cp.locations, location{path: file})
		case info.Mode().IsRegular():
			j := index(file, info)
			if j.err != nil {
				cp.damaged = append(cp.damaged, fmt.Sprintf("%s: %v", file, reason(j.err)))
				break
			}
			cp.locations = append(cp.locations, location{file, j})
			for _, link := range j.links {
				add(link)
			}
		}
		return true
	}
	for _, entry := range entries {
		if filepath.Base(entry) == "*" {
			entry += addJars(filepath.Dir(entry), add)
		} else if !add(entry) {
			entry += " (missing)"
		}
		cp.searched = append(cp.searched, entry)
	}
	return cp
}

// addJars adds the jars of dir, and says how many there are.
func addJars(dir string, add func(string) bool) string {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return " (missing)"
	} else if err != nil {
		return fmt.Sprintf(" (%v)", reason(err))
	}
	n := 0
	for _, f := range files {
		if ext := filepath.Ext(f.Name()); (ext == ".jar" || ext == ".JAR") && add(filepath.Join(dir, f.Name())) {
			n++
		}
	}
	if n == 1 {
		return " (1 jar)"
	}
	return fmt.Sprintf(" (%d jars)", n)
}

// reason is err without the path, which the message has already.
func reason(err error) error {
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		return pathErr.Err
	}
	return err
}

func fileOf(class string) string { return strings.ReplaceAll(class, ".", "/") + ".class" }

// find reads the first class called name, and returns where it is. The origin is "" if
// there is none.
func (cp *classpath) find(name string) (c classFile, origin string, err error) {
	file := fileOf(name)
	for _, l := range cp.locations {
		data, err := l.read(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			c, err = parseClass(data)
		}
		return c, l.path, err
	}
	return classFile{}, "", nil
}

func (l location) read(file string) ([]byte, error) {
	if l.jar == nil {
		full := filepath.Join(l.path, file)
		if info, err := os.Stat(full); err != nil || !info.Mode().IsRegular() {
			return nil, fs.ErrNotExist
		}
		return readEntry(os.Open(full))
	}
	if !l.jar.mayHold(file) {
		return nil, fs.ErrNotExist
	}
	z, err := zip.OpenReader(l.path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = z.Close() }()
	for _, f := range z.File {
		if f.Name == file {
			return readEntry(f.Open())
		}
	}
	return nil, fs.ErrNotExist
}

// namesakes lists the classes in jars that differ from name only in their package.
func (cp *classpath) namesakes(name string) []string {
	file := path.Base(fileOf(name))
	var names []string
	for _, l := range cp.locations {
		if l.jar == nil || !l.jar.mayHold(file) {
			continue
		}
		z, err := zip.OpenReader(l.path)
		if err != nil {
			continue
		}
		for _, f := range z.File {
			if path.Base(f.Name) == file {
				names = append(names, strings.ReplaceAll(strings.TrimSuffix(f.Name, ".class"), "/", "."))
			}
		}
		_ = z.Close()
	}
	return names
}

// maxAncestors bounds the search through a class's superclasses and interfaces.
const maxAncestors = 200

// mayImplement is false if c certainly does not implement iface. An ancestor that cannot
// be read leaves the verdict to the JVM.
func (cp *classpath) mayImplement(c classFile, iface string) bool {
	queue := slices.Clone(c.parents)
	for i := 0; i < len(queue); i++ {
		if queue[i] == iface || i == maxAncestors {
			return true
		}
		if queue[i] == "" || strings.HasPrefix(queue[i], "java.") {
			continue
		}
		parent, origin, err := cp.find(queue[i])
		if origin == "" || err != nil {
			return true
		}
		queue = append(queue, parent.parents...)
	}
	return false
}
