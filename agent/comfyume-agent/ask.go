package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/ahelme/comfyume/agent/config"
	"golang.org/x/term"
)

// asking is part of commands that ask before they act.
type asking struct {
	Yes bool `short:"y" help:"Skip the confirmation prompt. Required in scripts."`
}

// confirm asks at a terminal. What would happen has been said before.
func (a asking) confirm(t *terminal, question string) error {
	if a.Yes {
		return nil
	}
	if f, ok := t.in.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return &exit{exitUsage, "this command needs confirmation, but standard input is not a terminal. To continue, run it again with --yes"}
	}
	fmt.Fprintf(t.err, "%s [y/N] ", question)
	line, err := bufio.NewReader(t.in).ReadString('\n')
	if err != nil && line == "" {
		fmt.Fprintln(t.err)
	}
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return nil
	}
	return errors.New("cancelled; no changes were made")
}

// settings are the effective ones with those that were given here.
func (t *terminal) settings(given map[string]string) (*config.Values, error) {
	v, err := config.Load(given, t.env)
	if err != nil {
		return nil, &exit{exitUsage, err.Error()}
	}
	for _, note := range v.Notes {
		fmt.Fprintf(t.err, "note: %s\n", note)
	}
	return v, nil
}

// emit writes v, which becomes a JSON object, with its schema_version.
func (t *terminal) emit(v any) error {
	const version = `{"schema_version":1`
	raw, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("could not encode the response: %w", err)
	}
	switch {
	case bytes.HasPrefix(raw, []byte(`{"schema_version":`)):
	case bytes.Equal(raw, []byte("{}")):
		raw = []byte(version + "}")
	default:
		raw = append([]byte(version+","), raw[1:]...)
	}
	_, err = fmt.Fprintf(t.out, "%s\n", raw)
	return err
}

// told writes an answer: as JSON, or as a sentence.
func (t *terminal) told(v any, format string, args ...any) error {
	if t.json {
		return t.emit(v)
	}
	_, err := fmt.Fprintf(t.out, format+"\n", args...)
	return err
}

// show writes an answer: as JSON, or in the columns that write makes of it.
func (t *terminal) show(v any, write func(w io.Writer)) error {
	if t.json {
		return t.emit(v)
	}
	w := tabwriter.NewWriter(t.out, 0, 4, 2, ' ', 0)
	write(w)
	return w.Flush()
}
