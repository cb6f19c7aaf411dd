package kafkasuite

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// The folders of a Kafka checkout that the suite is built from.
var (
	testFolders = []string{"clients/clients-integration-tests/src/test/java", "tools/src/test/java", "streams/integration-tests/src/test/java"}
	// helperFolders are compiled as far as the tests refer to them.
	helperFolders = []string{
		"clients/src/testFixtures/java", "streams/src/testFixtures/java", "server-common/src/testFixtures/java",
		"metadata/src/testFixtures/java", "storage/src/testFixtures/java",
		"test-common/test-common-internal-api/src/main/java", "test-common/test-common-util/src/main/java",
		"clients/src/test/java", "streams/src/test/java", "server-common/src/test/java",
	}
	runtimeFolder = "test-common/test-common-runtime/src/main"
)

// usesCluster matches a source file whose tests ask for a cluster, start one, or inherit one.
var usesCluster = regexp.MustCompile(`(?m)^\s*@Cluster(Test|Tests|Template)\b|new EmbeddedKafkaCluster\(|extends PositionRestartIntegrationTest`)

// suite is Kafka's cluster tests, compiled.
type suite struct {
	classPath string
	tests     []string // CLASS#METHOD, sorted
}

// buildSuite compiles the checkout's tests and the harness. With onKafka, the tests keep Kafka's own brokers.
func buildSuite(t *testing.T, checkout string, onKafka bool) suite {
	t.Helper()
	home := peers.Home(t, "kafka-suite")
	jars, err := filepath.Glob(filepath.Join(home, "lib", "*.jar"))
	if err != nil {
		t.Fatal(err)
	}
	files, classes := findClusterTests(t, checkout)
	theirs, ours := compileKafka(t, checkout, pathList(jars...), filepath.Join(home, "classes"), files), t.TempDir()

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
			if usesCluster.Match(text) {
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
// It returns the directory of the classes, which stays in cache for later runs with the same input.
func compileKafka(t *testing.T, checkout, jars, cache string, files []string) string {
	t.Helper()
	var sourcePath []string
	for _, folder := range slices.Concat(testFolders, helperFolders) {
		sourcePath = append(sourcePath, filepath.Join(checkout, folder))
	}
	runtime := filepath.Join(checkout, runtimeFolder, "java")
	args := append([]string{
		"-XX:TieredStopAtLevel=1", "-cp", jars, "org.eclipse.jdt.internal.compiler.batch.Main",
		"-17", "-g", "-parameters", "-nowarn", "-proceedOnError", "-proc:none", "-encoding", "UTF-8",
		"-cp", jars, "-sourcepath", pathList(sourcePath...), runtime,
	}, files...)
	classes := filepath.Join(cache, fingerprint(t, args, append(sourcePath, runtime)))
	if _, err := os.Stat(classes); err == nil {
		return classes
	}
	partial := fmt.Sprint(classes, ".", os.Getpid())
	defer func() { _ = os.RemoveAll(partial) }()
	c := exec.Command("java", append(args, "-d", partial)...)
	problems, err := c.CombinedOutput()
	// The compiler exits with 255 after errors in the sources. Any other end, such as a kill, leaves classes out.
	if compiled, _ := os.ReadDir(partial); len(compiled) == 0 || err != nil && c.ProcessState.ExitCode() != 255 {
		t.Fatalf("compile Kafka's tests: %v\n%s", err, problems)
	}
	if err := os.Rename(partial, classes); !errors.Is(err, fs.ErrExist) { // another run may have been faster
		harness.Must(t, err)
	}
	return classes
}

// fingerprint changes with the compiler's arguments and with the content of the folders.
func fingerprint(t *testing.T, args, folders []string) string {
	t.Helper()
	sum := sha256.New()
	sum.Write([]byte(strings.Join(args, "\n")))
	for _, folder := range folders {
		harness.Must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			text, err := os.ReadFile(path)
			sum.Write(text)
			return err
		}))
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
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
