// Package flumeng does for sluice what Flume's start script and the JVM do before an
// agent runs: it reads flume-ng's command line, runs flume-env.sh, and applies Java's
// system properties. It also makes the agent appear in ps and jps as Flume does: scripts
// look there for the process to stop, and start another if they find none.
package flumeng

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	envScript      = "flume-env.sh"
	envTimeout     = time.Minute
	maxScriptBytes = 1 << 20
)

// sourceAndDump sources the script $1, or standard input if $2 is set, and prints the
// umask, the working directory and the environment, each followed by a NUL. flume-ng reads
// the variables named here whether or not they are exported. After the script only
// builtins run, as it may have changed PATH and the shell's options.
const sourceAndDump = `opt_conf=${1%/*}
sluice_script=$1 sluice_text=${2:+$(cat)}
set --
if [ -n "$sluice_text" ]; then eval "$sluice_text"; else source "$sluice_script"; fi >&2
{ set +aeux; } 2>/dev/null
IFS=$'\n'
export JAVA_HOME JAVA_OPTS FLUME_JAVA_OPTS FLUME_HOME FLUME_CLASSPATH FLUME_JAVA_LIBRARY_PATH
export HADOOP_HOME HADOOP_PREFIX HBASE_HOME HIVE_HOME HCAT_HOME
builtin printf '%s\0' "$(builtin umask)" "$PWD"
for sluice_name in $(builtin compgen -e); do
  [ -z "${!sluice_name+set}" ] || builtin printf '%s=%s\0' "$sluice_name" "${!sluice_name}"
done
builtin printf 'end\0'`

// runEnv runs flume-env.sh in confDir, if there is one, gives this process the environment
// and the umask that it leaves, and returns the JAVA_OPTS that it set. What the script
// prints goes to notes. Without allowExec the script is only mentioned.
//
// A script that fails is only a warning: most hold nothing but JVM options, and an agent
// that needs a missing variable says so itself.
func runEnv(ctx context.Context, confDir string, allowExec bool, notes io.Writer) (javaOpts string, err error) {
	path := filepath.Join(confDir, envScript)
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), err == nil && !info.Mode().IsRegular():
		return "", nil
	case !allowExec:
		cli.SayRedacted(notes, "note: %s is not run without --allow-exec", path)
		return "", nil
	}
	dump, err := source(ctx, path, notes)
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, exec.ErrNotFound):
		cli.SayRedacted(notes, "warning: %s is not run, as there is no bash; set its variables before you start sluice, and pass its -D options as flags", path)
		return "", nil
	case err != nil:
		cli.SayRedacted(notes, "warning: %s failed, and none of its settings apply: %v; correct or remove it", path, err)
		return "", nil
	}
	// Relative paths must stay where they are: one may hold the store.
	if here, err := os.Stat("."); err == nil {
		if there, err := os.Stat(dump[1]); err == nil && !os.SameFile(here, there) {
			cli.SayRedacted(notes, "warning: %s changes to %s, and sluice does not follow; start it there if relative paths depend on that", path, dump[1])
		}
	}
	inherited := os.Getenv("JAVA_OPTS")
	err = adopt(dump[0], dump[2:])
	javaOpts = os.Getenv("JAVA_OPTS")
	// Kafka's clients, Kerberos and Java plugins read the inherited options too.
	return javaOpts, errors.Join(err, os.Setenv("JAVA_OPTS", strings.TrimSpace(inherited+" "+javaOpts)))
}

// source returns what sourceAndDump prints, without the end mark.
func source(ctx context.Context, path string, notes io.Writer) ([]string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxScriptBytes {
		return nil, fmt.Errorf("it is larger than %d MiB", maxScriptBytes>>20)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, envTimeout, fmt.Errorf("it did not finish within %v", envTimeout))
	defer cancel()
	bash := exec.CommandContext(ctx, "bash", "-c", sourceAndDump, os.Args[0], path)
	if bash.Err != nil {
		return nil, bash.Err
	}
	bash.Env = append(os.Environ(), "JAVA_OPTS=") // flume-ng resets it too
	// To bash a carriage return and a byte order mark are parts of words.
	if clean := textfile.Clean(text); !bytes.Equal(clean, text) {
		bash.Args, bash.Stdin = append(bash.Args, "stdin"), bytes.NewReader(clean)
	}
	var out bytes.Buffer
	bash.Stdout, bash.Stderr = &out, notes
	if log, ok := notes.(*agentlog.Output); ok {
		bash.Stderr = log.Stderr()
	}
	bash.WaitDelay = 200 * time.Millisecond // a process that the script left running may hold the pipes
	cli.SayRedacted(notes, "environment: %s", path)
	if err := bash.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, err
	}
	fields := strings.Split(out.String(), "\x00")
	if len(fields) < 4 || fields[len(fields)-2] != "end" {
		return nil, errors.New("it ended the shell with exit or exec")
	}
	return fields[:len(fields)-2], nil
}

// shellVariables belong to the bash that ran the script.
var shellVariables = []string{"_", "SHLVL", "PWD", "OLDPWD"}

// shellName matches the variables that bash can list. It passes others on unchanged.
var shellName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

func adopt(umask string, variables []string) error {
	if mask, err := strconv.ParseUint(umask, 8, 12); err == nil {
		syscall.Umask(int(mask))
	}
	var errs []error
	kept := map[string]bool{}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		if kept[name] = true; !slices.Contains(shellVariables, name) {
			errs = append(errs, os.Setenv(name, value))
		}
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); !kept[name] && shellName.MatchString(name) && !slices.Contains(shellVariables, name) {
			errs = append(errs, os.Unsetenv(name))
		}
	}
	return errors.Join(errs...)
}

// OptsFiles are the places of flume.opts, in Flume's order.
func OptsFiles(confDir string) []string {
	files := []string{"/etc/flume/flume.opts"}
	if confDir != "" {
		files = append(files, filepath.Join(confDir, "flume.opts"))
	}
	return files
}

// ApplyOpts gives the flags of agent that the command line leaves out their values from
// the first of files that can be read. The file may be meant for a Flume on the same
// machine, so what cannot be used in it is only a warning.
func ApplyOpts(flags *pflag.FlagSet, files []string, notes io.Writer) {
	i := slices.IndexFunc(files, func(path string) bool { return unix.Access(path, unix.R_OK) == nil })
	if i < 0 {
		return
	}
	settings, err := clientprops.ReadFile(files[i], "")
	if err != nil {
		cli.SayRedacted(notes, "warning: %s is ignored: %v", files[i], err)
		return
	}
	cli.SayRedacted(notes, "options: %s", files[i])
	located := slices.ContainsFunc(locationFlags, flags.Changed)
	for _, s := range settings {
		if err := applyOpt(flags, s.Name, s.Value, located); err != nil {
			cli.SayRedacted(notes, "warning: %s: %q is ignored: %v", files[i], s.Name, err)
		}
	}
}

// locationFlags say where the configuration is.
var locationFlags = []string{"conf-file", "conf-uri", "zkConnString"}

// applyOpt sets one flag. located is whether the command line has one of locationFlags.
func applyOpt(flags *pflag.FlagSet, name, value string, located bool) error {
	name = longName(name)
	flag := flags.Lookup(name)
	switch {
	case name == "":
		return errors.New("flume-ng agent has no such option; write a name without dashes, such as conf-file")
	case flag == nil || flag.Changed: // a command other than agent has only some of them
		return nil
	case name == "auth-provider":
		return errors.New("sluice runs no authorization class; use conf-user and conf-password")
	case located && slices.Contains(locationFlags, name):
		return errors.New("the command line names the configuration")
	case !takesValue(flag):
		value = strconv.FormatBool(slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(value)))
	case name == "poll-interval": // pflag would store 0
		if n, err := strconv.Atoi(value); err != nil || n < 0 {
			return errors.New("want a number of seconds")
		}
	}
	return flags.Set(name, value)
}

// longName returns the long name of an option of Flume's agent, or "".
func longName(name string) string {
	for long, short := range mainOptions["agent"] {
		if name == long || name == short && short != "" {
			return long
		}
	}
	return ""
}
