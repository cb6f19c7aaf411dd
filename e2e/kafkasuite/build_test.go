package kafkasuite

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/peers"
)

// The folders of a Kafka checkout that the suite is built from.
var (
	testFolders = []string{"clients/clients-integration-tests/src/test/java", "tools/src/test/java"}
	// helperFolders are compiled as far as the tests refer to them.
	helperFolders = []string{
		"clients/src/testFixtures/java", "streams/src/testFixtures/java", "server-common/src/testFixtures/java",
		"metadata/src/testFixtures/java", "storage/src/testFixtures/java",
		"test-common/test-common-internal-api/src/main/java", "test-common/test-common-util/src/main/java",
		"clients/src/test/java", "streams/src/test/java", "server-common/src/test/java",
	}
	runtimeFolder = "test-common/test-common-runtime/src/main"
)

var clusterAnnotation = regexp.MustCompile(`(?m)^\s*@Cluster(Test|Tests|Template)\b`)

// suite is Kafka's cluster tests, compiled.
type suite struct {
	classPath string
	tests     []string // CLASS#METHOD, sorted
}

// buildSuite compiles the checkout's tests and the harness. With onKafka, the tests keep Kafka's own brokers.
func buildSuite(t *testing.T, checkout string, onKafka bool) suite {
	t.Helper()
	jars, err := filepath.Glob(filepath.Join(peers.Home(t, "kafka-suite"), "lib", "*.jar"))
	if err != nil {
		t.Fatal(err)
	}
	// Kafka's tools bring a second SLF4J binding, which would hide the clients' warnings.
	jars = slices.DeleteFunc(jars, func(jar string) bool { return strings.Contains(jar, "log4j-slf4j") })
	theirs, ours := t.TempDir(), t.TempDir()
	files, classes := findClusterTests(t, checkout)
	compileKafka(t, checkout, pathList(jars...), theirs, files)

	classPath := pathList(slices.Concat([]string{theirs, filepath.Join(checkout, runtimeFolder, "resources")}, jars)...)
	sources, _ := filepath.Glob("java/*.java") // the pattern is valid
	output(t, exec.Command("javac", slices.Concat([]string{"-Xlint:all,-classfile,-path", "-Werror", "-proc:none", "-cp", classPath, "-d", ours}, sources)...))
	s := suite{classPath: pathList(ours, classPath)}
	if onKafka {
		s.classPath = pathList(classPath, ours)
	}
	s.tests = strings.Fields(output(t, exec.Command("java", append([]string{"-cp", s.classPath, runnerClass}, classes...)...)))
	slices.Sort(s.tests)
	s.tests = slices.Compact(s.tests)
	return s
}

// findClusterTests returns the source files that have cluster tests, and their classes.
func findClusterTests(t *testing.T, checkout string) (files, classes []string) {
	t.Helper()
	for _, folder := range testFolders {
		root := filepath.Join(checkout, folder)
		err := fs.WalkDir(os.DirFS(root), ".", func(name string, _ fs.DirEntry, err error) error {
			class, isSource := strings.CutSuffix(name, ".java")
			if err != nil || !isSource {
				return err
			}
			text, err := os.ReadFile(filepath.Join(root, name))
			if clusterAnnotation.Match(text) {
				files = append(files, filepath.Join(root, name))
				classes = append(classes, strings.ReplaceAll(class, "/", "."))
			}
			return err
		})
		if err != nil {
			t.Fatalf("%s is not a checkout of Kafka 4.4: %s: %v", sourceVariable, root, err)
		}
	}
	return files, classes
}

// compileKafka uses Eclipse's compiler, which goes on past errors: a checkout may use an API that
// the released jars lack. A method that does not compile fails when it is called.
func compileKafka(t *testing.T, checkout, jars, to string, files []string) {
	t.Helper()
	var sourcePath []string
	for _, folder := range slices.Concat(testFolders, helperFolders) {
		sourcePath = append(sourcePath, filepath.Join(checkout, folder))
	}
	args := []string{
		"-XX:TieredStopAtLevel=1", "-cp", jars, "org.eclipse.jdt.internal.compiler.batch.Main",
		"-17", "-g", "-parameters", "-nowarn", "-proceedOnError", "-proc:none", "-encoding", "UTF-8",
		"-cp", jars, "-sourcepath", pathList(sourcePath...), "-d", to, filepath.Join(checkout, runtimeFolder, "java"),
	}
	problems, err := exec.Command("java", append(args, files...)...).CombinedOutput()
	if compiled, _ := os.ReadDir(to); len(compiled) == 0 {
		t.Fatalf("compile Kafka's tests: %v\n%s", err, problems)
	}
}

func pathList(paths ...string) string { return strings.Join(paths, string(filepath.ListSeparator)) }

// output runs a command and returns what it printed.
func output(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	var out bytes.Buffer
	c.Stdout, c.Stderr, c.SysProcAttr = &out, &out, harness.WithTheTest()
	if err := c.Run(); err != nil {
		t.Fatalf("%s: %v\n%s", c.Args[0], err, &out)
	}
	return out.String()
}
