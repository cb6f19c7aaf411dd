// Package javaprops has the system properties that a JVM defines itself.
package javaprops

import (
	"os"
	"os/user"
)

// BuiltIn returns the value that a property has where no -D option sets it.
func BuiltIn(name string) (string, bool) {
	var found string
	var err error
	switch name {
	case "user.home":
		found, err = os.UserHomeDir()
	case "user.name":
		var u *user.User
		if u, err = user.Current(); err == nil {
			found = u.Username
		}
	case "user.dir":
		found, err = os.Getwd()
	case "java.io.tmpdir":
		found = "/tmp" // whatever TMPDIR says
	case "file.separator":
		found = "/"
	}
	return found, err == nil && found != ""
}
