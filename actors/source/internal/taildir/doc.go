// Package taildir is the TAILDIR source: it follows growing files through rotation
// and truncation.
package taildir
