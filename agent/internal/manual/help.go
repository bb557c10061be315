package manual

import (
	"bytes"
	"cmp"
	_ "embed"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/deploy"
)

//go:embed help.html
var layout string

// edition is the manual as one audience sees it.
type edition struct {
	Address string // of Help, relative to the page that shows it
	Staff   bool
	Pages   []*page           // the first is the home page
	images  map[string]string // the files of the pages' images, by name
	index   func() *searchIndex
	layout  *template.Template
}

var (
	participantEdition = sync.OnceValue(func() *edition { return newEdition("help", false, inGroup(contents(), participants, true)) })
	staffEdition       = sync.OnceValue(func() *edition { return newEdition("#help", true, staffPages()) })
)

// staffPages omits the developers' pages, except Data formats, to which the reference and released
// addresses link. That page is left out of the search, and only listed while it is open.
func staffPages() []source {
	return slices.DeleteFunc(contents(), func(p source) bool { return p.Group == developers && p.file != formatsFile })
}

func newEdition(address string, staff bool, sources []source) *edition {
	e := &edition{Address: address, Staff: staff, images: map[string]string{}, layout: template.Must(template.New("").Parse(layout))}
	for _, s := range sources {
		e.Pages = append(e.Pages, &page{source: s})
	}
	for _, p := range e.Pages {
		e.render(p)
	}
	e.index = sync.OnceValue(func() *searchIndex { return newSearchIndex(e) })
	return e
}

// ForParticipants returns the part of Help that a query asks for, and its media type. The body is nil
// for an unknown image. The footer is HTML, and follows the text. The parameters are:
//
//	topic  a page
//	for    a page of the product or a problem's code, which selects a section
//	q      a question to search for
//	image  the name of an image
func ForParticipants(query url.Values, footer []byte) (body []byte, mediaType string) {
	return participantEdition().open(query, footer)
}

// parameters documents the query of the dashboard's route.
type parameters struct {
	Topic    string `query:"topic"`
	For      string `query:"for"`
	Question string `query:"q"`
	Image    string `query:"image"`
}

// Operations serves the dashboard's Help, which has every page but the developers'.
func Operations() api.Table {
	serve := func(w http.ResponseWriter, r *http.Request) error {
		body, mediaType := staffEdition().open(r.URL.Query(), nil)
		if body == nil {
			return cluster.Errorf(cluster.NotFound, "Help has no such image.")
		}
		w.Header().Set("Content-Type", mediaType)
		w.Header().Set("Cache-Control", "no-store")
		_, _ = w.Write(body) // The reader may have left.
		return nil
	}
	return api.Table{api.Op("help.get", "GET /api/help", api.Staff, api.Raw[parameters, []byte]("text/html", serve),
		"Get a page of the manual, search it, or get one of its images.")}
}

// view fills in the layout. Without a page, it shows search results.
type view struct {
	*edition
	Page              *page
	Section, Question string
	Results           []result
	Footer            template.HTML
}

func (e *edition) open(query url.Values, footer []byte) (body []byte, mediaType string) {
	if query.Has("image") {
		if body, err := deploy.Manual.ReadFile(e.images[query.Get("image")]); err == nil {
			return body, http.DetectContentType(body)
		}
		return nil, ""
	}
	v := view{edition: e, Question: strings.TrimSpace(query.Get("q")), Footer: template.HTML(footer)}
	if v.Question == "" {
		topic := query.Get("topic")
		topic, anchor, _ := strings.Cut(cmp.Or(mergedPages[topic], topic, sectionFor(query.Get("for"), e.Staff), e.Pages[0].Topic), "#")
		if i := slices.IndexFunc(e.Pages, func(p *page) bool { return p.Topic == topic }); i >= 0 {
			v.Page, v.Section = e.Pages[i], anchorPrefix+anchor
		} else {
			v.Question = topic // This edition has no such page.
		}
	}
	if v.Page == nil {
		v.Results = e.index().search(v.Question)
	}
	var out bytes.Buffer
	if err := e.layout.Execute(&out, v); err != nil {
		panic(err) // It is part of the program.
	}
	return out.Bytes(), "text/html; charset=utf-8"
}

// Groups returns the pages of each group of the navigation.
func (v view) Groups() (groups [][]*page) {
	for i, p := range v.Pages {
		if p.Group == developers && p != v.Page {
			continue
		}
		if i == 0 || p.Group != v.Pages[i-1].Group {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], p)
	}
	return groups
}
