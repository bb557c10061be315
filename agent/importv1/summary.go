package importv1

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// maxListed is how many names a line of the summary shows.
const maxListed = 5

func shortList(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

func heading(kind string) string { return strings.ToUpper(kind[:1]) + kind[1:] + "s" }

func (b *Bringer) warn(format string, args ...any) {
	b.warnings = append(b.warnings, fmt.Sprintf(format, args...))
}

// warnOfBrokenLink mentions a media folder that links to a disk which this server doesn't have.
func (b *Bringer) warnOfBrokenLink(name, given string) {
	for _, link := range b.dataPaths(name) {
		target, notLink := os.Readlink(link)
		if _, err := os.Stat(link); given == "" && notLink == nil && err != nil {
			b.warn("Not imported: data/%s links to %s, which is missing. Copy or mount it there, then import again.", name, plain(target))
			return
		}
	}
}

// Offer lists what Sources.ApplySettings would apply, without secrets. It is empty if there is nothing.
func (b *Bringer) Offer() string {
	var lines []string
	for _, item := range b.setup {
		if item.State == stateUnusable {
			continue
		}
		line := fmt.Sprintf("  %-10s  %s", item.Kind, item.Title)
		if item.note != "" {
			line += " (" + item.note + ")"
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func (b *Bringer) describe(s setupState) string {
	if s == stateApplied && b.sources.DryRun {
		return "would be applied"
	}
	return map[setupState]string{
		stateFound: "found but not applied", stateApplied: "applied", stateAlready: "already in place", stateKept: "skipped to keep yours",
		stateEarlier: "imported earlier", stateUnusable: "not usable", stateFailed: "failed",
	}[s]
}

// Summary describes the result of Run in about ten lines. flag is the caller's flag for Sources.ApplySettings.
func (b *Bringer) Summary(flag string) string {
	r, accounts := b.report, map[AccountState]int{}
	for _, a := range b.ready.Accounts {
		accounts[a.State]++
	}
	lines := []string{"Import summary"}
	if r.dry {
		lines[0] += " (dry run: nothing was changed, and no connection was tested)"
	}
	add := func(label, text string) {
		if text != "" {
			lines = append(lines, label+": "+text)
		}
	}
	add("Accounts", tally([]count{
		{accounts[Made] + accounts[Already], "with the v1 password"}, {accounts[Stays], "with a different password"}, {accounts[Left] + accounts[Refused], "left out"},
	}))
	add("Files", tally([]count{
		{r.taken, "imported (" + humanize.Bytes(uint64(r.bytes)) + ")"},
		{r.already, "already here"},
		{b.templateCopies, english.PluralWord(b.templateCopies, "unchanged template copy", "unchanged template copies") + " skipped"},
		{r.ignored - b.templateCopies, "ignored"},
	}))
	for _, kind := range []string{kindTemplate, kindSetting, kindConnection} {
		add(heading(kind), b.outcomes(kind))
	}
	for _, item := range b.setup {
		if item.Kind == kindConnection && (item.State == stateFailed || item.State == stateUnusable) {
			add("  "+item.Title, item.Why)
		}
	}
	var kept []string
	for _, row := range r.rows {
		if name, ok := strings.CutPrefix(row.Name, path.Join(string(b.ready.Instructor), Document, "workflows")+"/"); ok {
			kept = append(kept, plain(name))
		}
	}
	add("Kept in My ComfyUI", shortList(kept))
	lines = append(lines, b.warnings...)
	if slices.ContainsFunc(b.setup, func(i *setupItem) bool { return i.State == stateFound || i.State == stateFailed }) {
		lines = append(lines, "To apply the rest, use the dashboard, or import again with "+flag+".")
	}
	if r.missed > 0 {
		add("Missed", english.Plural(r.missed, "item", "items"))
	}
	return strings.Join(lines, "\n  ")
}

// outcomes groups one kind of item by its state.
func (b *Bringer) outcomes(kind string) string {
	var groups []string
	for _, s := range []setupState{stateApplied, stateAlready, stateEarlier, stateKept, stateFound, stateUnusable, stateFailed} {
		var titles []string
		for _, item := range b.setup {
			if item.Kind == kind && item.State == s {
				titles = append(titles, item.Title)
			}
		}
		switch {
		case len(titles) == 0:
		case kind == kindTemplate:
			groups = append(groups, fmt.Sprint(len(titles), " ", b.describe(s)))
		default:
			groups = append(groups, english.WordSeries(titles, "and")+" "+b.describe(s))
		}
	}
	return strings.Join(groups, "; ")
}

type count struct {
	n    int
	text string
}

// tally lists the counts that aren't zero.
func tally(counts []count) string {
	var parts []string
	for _, c := range counts {
		if c.n > 0 {
			parts = append(parts, fmt.Sprint(c.n, " ", c.text))
		}
	}
	return strings.Join(parts, ", ")
}
