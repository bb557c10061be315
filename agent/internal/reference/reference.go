// Package reference formats the manual's generated pages and the admin API's description, and checks
// that the committed copies are up to date. Only tests import it; running them with -update
// rewrites the files.
package reference

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"time"
)

var update = flag.Bool("update", false, "regenerate the pages in deploy/guide/reference")

const header = "**Project Name:** ComfyuME  \n" +
	"**Project Desc:** ComfyUI Multi-User Workshop Platform  \n" +
	"**Project Started:** 2026-01-02  \n" +
	"**Repository:** github.com/ahelme/comfyume  \n" +
	"**Domain:** comfy.ahelme.net  \n" +
	"**Doc Created:** 2026-12-25  \n" +
	"**Doc Updated:** %s\n\n"

const notice = "<!-- Generated from the code by `make docs`. Do not edit. -->\n\n"

// Check returns an error unless the page at path has this body. With -update it rewrites the page
// instead. The header is not compared, so its date changes only when the body does.
func Check(path, body string) error { return check(path, body, *update) }

// CheckFile is Check for a file that is generated whole.
func CheckFile(path, content string) error {
	if *update {
		return os.WriteFile(path, []byte(content), 0o644)
	}
	if current, err := os.ReadFile(path); err != nil || string(current) != content {
		return errors.Join(err, fmt.Errorf("%s is out of date: regenerate it with `make docs`", path))
	}
	return nil
}

func check(path, body string, rewrite bool) error {
	raw, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, current, _ := strings.Cut(string(raw), notice); current == body {
		return nil
	}
	if !rewrite {
		return fmt.Errorf("%s is out of date: regenerate it with `make docs`, which runs this test with -update", path)
	}
	page := fmt.Sprintf(header, time.Now().UTC().Format(time.DateOnly)) + notice + body
	return os.WriteFile(path, []byte(page), 0o644)
}

// Table formats a Markdown table, followed by a blank line. It returns "" if there are no rows.
func Table(headings []string, rows [][]string) string {
	if len(rows) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| " + strings.Join(headings, " | ") + " |\n" + strings.Repeat("|---", len(headings)) + "|\n")
	for _, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
	}
	return b.String() + "\n"
}

// Code formats each value as a code span and joins them with commas. It skips empty values.
func Code(values ...string) string {
	var spans []string
	for _, v := range values {
		if v != "" {
			spans = append(spans, "`"+v+"`")
		}
	}
	return strings.Join(spans, ", ")
}

// literal matches what help text means to be typed: a 'quoted command', a flag or a URL.
var literal = regexp.MustCompile(`\B'[a-z][^']*'\B|--[a-z][a-z0-9-]*(?:="[^"]*"|=\S*\w)?|(?:[a-z0-9]+:)+//\S*\w`)

// Text converts help text to Markdown: literals become code spans, and markup is escaped.
func Text(help string) string {
	escape := strings.NewReplacer("*", `\*`, "<", `\<`)
	var b strings.Builder
	end := 0
	for _, at := range literal.FindAllStringIndex(help, -1) {
		b.WriteString(escape.Replace(help[end:at[0]]) + Code(strings.Trim(help[at[0]:at[1]], "'")))
		end = at[1]
	}
	return b.String() + escape.Replace(help[end:])
}
