package manual

import (
	"bytes"
	"html/template"
	"image/jpeg"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tableast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"

	"github.com/ahelme/comfyume/deploy"
)

// anchorPrefix keeps the headings' IDs apart from those of the page around them.
const anchorPrefix = "section-"

// page is a source rendered for one edition.
type page struct {
	source
	HTML     template.HTML
	Sections []*section
}

// section is a heading and the text up to the next one.
type section struct {
	Page      *page
	Title, ID string
	Level     int
	blocks    []string // the text of each paragraph, list item and table row
}

// render converts a page. It panics on an error, because the pages are part of the program.
func (e *edition) render(p *page) {
	converter := goldmark.New(goldmark.WithParserOptions(parser.WithAutoHeadingID()),
		goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))))
	markdown := []byte(p.markdown)
	document := converter.Parser().Parse(text.NewReader(markdown))
	for _, node := range descendants(document) {
		switch n := node.(type) {
		case *ast.Heading:
			id, _ := n.AttributeString("id")
			s := &section{Page: p, Title: textOf(n, markdown), ID: anchorPrefix + string(id.([]byte)), Level: n.Level}
			n.SetAttributeString("id", s.ID)
			p.Sections = append(p.Sections, s)
		case *ast.Paragraph, *ast.TextBlock, *tableast.TableRow:
			s := p.Sections[len(p.Sections)-1]
			s.blocks = append(s.blocks, textOf(n, markdown))
		case *ast.Link:
			e.resolveLink(p, n)
		case *ast.Image:
			e.resolveImage(p, n)
		}
	}
	var out strings.Builder
	if err := converter.Renderer().Render(&out, markdown, document); err != nil {
		panic(err)
	}
	// A keyboard can only scroll what it can focus.
	p.HTML = template.HTML(strings.NewReplacer("<pre>", `<pre tabindex="0">`, "<table>", `<table tabindex="0">`).Replace(out.String()))
}

// resolveLink points a link at Help. One whose target this edition lacks becomes text.
func (e *edition) resolveLink(from *page, link *ast.Link) {
	target, anchor, hasAnchor := strings.Cut(string(link.Destination), "#")
	if strings.Contains(target, "://") {
		link.SetAttributeString("target", "_blank")
		link.SetAttributeString("rel", "noreferrer")
		return
	}
	file := from.file
	if target != "" {
		file = path.Join(path.Dir(from.file), target)
	}
	if i := slices.IndexFunc(e.Pages, func(p *page) bool { return p.file == file }); i >= 0 {
		link.Destination = []byte(e.Address + "?topic=" + e.Pages[i].Topic)
		if hasAnchor {
			link.Destination = append(link.Destination, "#"+anchorPrefix+anchor...)
		}
		return
	}
	parent := link.Parent()
	for link.HasChildren() {
		parent.InsertBefore(parent, link, link.FirstChild())
	}
	if e.Staff {
		parent.InsertBefore(parent, link, ast.NewString([]byte(" ("+path.Join("deploy", file)+" in the source)")))
	}
	parent.RemoveChild(parent, link)
}

// resolveImage adds an image to the edition. Its size keeps the text still while it loads.
func (e *edition) resolveImage(from *page, image *ast.Image) {
	file := path.Join(path.Dir(from.file), string(image.Destination))
	body, err := deploy.Manual.ReadFile(file)
	if err != nil {
		panic(err)
	}
	e.images[path.Base(file)] = file
	image.Destination = []byte("help?image=" + path.Base(file))
	if size, err := jpeg.DecodeConfig(bytes.NewReader(body)); err == nil {
		image.SetAttributeString("width", strconv.Itoa(size.Width))
		image.SetAttributeString("height", strconv.Itoa(size.Height))
	}
}

// descendants lists a node and everything below it, in the order of the text.
func descendants(node ast.Node) []ast.Node {
	all := []ast.Node{node}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		all = append(all, descendants(child)...)
	}
	return all
}

func textOf(node ast.Node, markdown []byte) string {
	var out strings.Builder
	for _, n := range descendants(node) {
		if t, ok := n.(*ast.Text); ok {
			out.Write(t.Value(markdown))
		} else if n.Kind() == tableast.KindTableCell && n.PreviousSibling() != nil {
			out.WriteString(" · ")
		}
	}
	return out.String()
}
