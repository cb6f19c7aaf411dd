package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Group is a heading with the flags that are listed under it. A flag is listed only in the first
// group that names it. Commands can share a group: a flag that a command lacks is skipped.
type Group struct {
	Title string
	Flags string // names, separated by spaces
}

const typeAnnotation = "sluice_type"

// SetType names the type of a string flag that is parsed later, such as "size" or "duration".
// It does not change which values the flag accepts.
func SetType(flags *pflag.FlagSet, name, valueType string) {
	if err := flags.SetAnnotation(name, typeAnnotation, []string{valueType}); err != nil {
		panic(err) // the flag is not declared
	}
}

// Type returns the type of f's value as users read it, or "" for a switch.
func Type(f *pflag.Flag) string {
	if set := f.Annotations[typeAnnotation]; set != nil {
		return set[0]
	}
	switch name, _ := pflag.UnquoteUsage(f); name {
	case "int16", "int32", "uint":
		return "int"
	case "stringArray":
		return "string"
	default:
		return name
	}
}

// Default returns f's default, or "" if that is the zero value.
func Default(f *pflag.Flag) string {
	if slices.Contains([]string{"false", "0", "0s", "[]"}, f.DefValue) {
		return ""
	}
	return f.DefValue
}

// Meaning returns f's description, which says whether the flag can be repeated.
func Meaning(f *pflag.Flag) string {
	_, text := pflag.UnquoteUsage(f)
	if f.Value.Type() == "stringArray" && !strings.Contains(text, "repeatable") {
		text += "; repeatable"
	}
	return text
}

// nameWidthMax bounds the column of flag names. A longer name gets a line of its own; in pflag's
// layout it would leave all descriptions half a line.
const nameWidthMax = 34

// flagSections lists every flag that is not hidden exactly once.
func flagSections(flags *pflag.FlagSet, groups []Group) (text string) {
	var all []string
	unlisted, nameWidth := map[string]*pflag.Flag{}, 0
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			all, unlisted[f.Name] = append(all, f.Name), f
			nameWidth = max(nameWidth, min(len(synopsis(f)), nameWidthMax))
		}
	})
	list := func(names []string) (entries string) {
		for _, name := range names {
			if f := unlisted[name]; f != nil {
				entries += flagEntry(f, nameWidth)
				delete(unlisted, name)
			}
		}
		return entries
	}
	if len(groups) == 0 {
		return section("Flags", list(all))
	}
	for _, g := range groups {
		text += section(g.Title, list(strings.Fields(g.Flags)))
	}
	return text + section("Other flags", list(all))
}

func synopsis(f *pflag.Flag) string {
	short := ""
	if f.Shorthand != "" {
		short = "-" + f.Shorthand + ","
	}
	name := fmt.Sprintf("  %3s --%s", short, f.Name)
	switch valueType := Type(f); {
	case valueType == "":
		return name
	case f.NoOptDefVal != "":
		return name + "[=" + valueType + "]"
	default:
		return name + " " + valueType
	}
}

func flagEntry(f *pflag.Flag, nameWidth int) string {
	name, text := synopsis(f), Meaning(f)
	if value := Default(f); value != "" {
		text += " (default " + value + ")"
	}
	if len(name) > nameWidth {
		return name + "\n" + entry(strings.Repeat(" ", nameWidth+2), text)
	}
	return entry(fmt.Sprintf("%-*s  ", nameWidth, name), text)
}
