package templateadmin

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

var (
	// fileSuffix matches extensions, and the numbers that browsers, file managers and ComfyUI append.
	fileSuffix = regexp.MustCompile(`(?i)(\.(json|txt|png|webp|mp4|mov|webm|mkv|flac)| ?\(\d{1,2}\)| - copy| copy( \d+)?|_\d{5}_?|\s)+$`)
	accents    = regexp.MustCompile(`\pM+`)
	separators = regexp.MustCompile(`[^a-zA-Z0-9.-]+`)
)

const (
	maxName = 80
	// reservedName is the name under which the gateway serves a participant's latest workflow.
	reservedName = "where_you_were"
)

// nameAndTitle derives them from a file's name. The name has only characters that ComfyUI accepts in an
// address, and keeps the ending by which ComfyUI recognises an app.
func nameAndTitle(file string) (name, title, ending string) {
	file = file[strings.LastIndexAny(file, `/\`)+1:]
	stem, isApp := strings.CutSuffix(fileSuffix.ReplaceAllString(cluster.Plain(norm.NFC.String(file), 255), ""), ".app")
	if isApp {
		ending = ".app"
	}
	name = separators.ReplaceAllString(accents.ReplaceAllString(norm.NFKD.String(stem), ""), "_")
	name = strings.Trim(cluster.Clip(name, maxName), "_.-")
	title = templates.DefaultTitle(cmp.Or(stem, "Template"))
	if letters := []rune(title); len(letters) > classroom.MaxTemplateTitle-5 { // leaves room for a number
		title = string(letters[:classroom.MaxTemplateTitle-5])
	}
	return cmp.Or(name, "template"), title, ending
}

// newName returns a name and a title that no template has yet, so that adding never replaces one.
func newName(file string, set *templates.Set, listings []classroom.Listing) (name, title string) {
	base, baseTitle, ending := nameAndTitle(file)
	name, title = base+ending, baseTitle
	hasName := func(other string) bool { return strings.EqualFold(other, name+".json") }
	for n := 2; name == reservedName || slices.ContainsFunc(set.Names, hasName); n++ {
		name = fmt.Sprintf("%s_%d%s", base, n, ending)
	}
	hasTitle := func(other string) bool { return templates.Title(listings, strings.TrimSuffix(other, ".json")) == title }
	for n := 2; slices.ContainsFunc(set.Names, hasTitle); n++ {
		title = fmt.Sprintf("%s %d", baseTitle, n)
	}
	return name, title
}
