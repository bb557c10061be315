// Package config is what can be set of a node: one table of settings, read from flags,
// the environment and a file, checked before anything starts. It promises that a setting
// which cannot work is refused in a sentence with the cure, and that no secret is shown.
//
// settings.go is the table; values.go reads it (who wins over whom stands there), also by the
// names of the last release (renamed.go); envfile reads files. config.go is what the rest of a
// node gets, and its rules; names.go (which names people can have), price.go and backupto.go (where
// backups go) read single values; limits.go is the memory that there is, software.go where ComfyUI comes
// from. The package service writes the unit of a node so set.
package config
