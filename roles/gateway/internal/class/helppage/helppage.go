// Package helppage serves the participants' help page.
package helppage

import (
	"bytes"
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/deploy"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Manual returns the part of the manual that a query asks for, with a footer after its text, or nil if
// there is no such part.
type Manual = func(query url.Values, footer []byte) (body []byte, mediaType string)

// Serve answers with one of the manual's images, or with its text inside a page. The footer links to the
// terms of the given models. Without a manual, the text is the participant guide.
func Serve(c *web.Call, page func(*web.Call, []byte), manual Manual, models []catalogue.Model) {
	query, _ := url.ParseQuery(string(c.URI().QueryString())) // It keeps the parameters that are valid.
	body, err := web.Fragment("helpfooter", map[string]any{"Home": c.Prefix + "/", "Licences": groupByLicence(models), "Question": query.Get("q")})
	if err != nil {
		c.Fail(err)
		return
	}
	if manual == nil {
		manual = participantGuide
	}
	switch body, mediaType := manual(query, body); {
	case body == nil:
		c.Fail(cluster.Errorf(cluster.NotFound, "Help has no such image."))
	case strings.HasPrefix(mediaType, "image/"):
		c.PageFile(body, mediaType, false)
	default:
		page(c, body)
	}
}

// markdownLink captures a link's text. It also matches images.
var markdownLink = regexp.MustCompile(`!\[.*?\]\(.*?\)|\[([^\[\]]*)\]\(.*?\)`)

// participantGuide is the Manual of a Go program that supplies none. It has one page, and so no links or images.
func participantGuide(_ url.Values, footer []byte) (body []byte, mediaType string) {
	raw, _ := deploy.Manual.ReadFile("guide/participant.md") // It is embedded.
	_, text, _ := strings.Cut(markdownLink.ReplaceAllString(string(raw), "$1"), "\n# ")
	var out bytes.Buffer
	_ = goldmark.New(goldmark.WithExtensions(extension.Table)).Convert([]byte("# "+text), &out) // Only writing can fail.
	return append(out.Bytes(), footer...), "text/html"
}

type licenceGroup struct{ Name, Link, Rule, Models string }

func groupByLicence(models []catalogue.Model) (groups []licenceGroup) {
	for _, m := range models {
		l := m.KnownLicence()
		if i := slices.IndexFunc(groups, func(g licenceGroup) bool { return g.Name == l.Name && g.Link == l.Link }); i >= 0 {
			groups[i].Models += ", " + m.Name
			groups[i].Rule = cmp.Or(groups[i].Rule, m.LicenceRule())
		} else {
			groups = append(groups, licenceGroup{Name: l.Name, Link: l.Link, Rule: m.LicenceRule(), Models: m.Name})
		}
	}
	return groups
}
