package importv1

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// template is a file in v1's templates folder.
type template struct {
	name     string
	data     []byte
	content  cluster.Ref // see contentDigest
	unusable string      // why it can't be a template here
}

// templatesFolder returns where v1 kept its templates, or "" if there is no such folder.
func (b *Bringer) templatesFolder() string {
	if b.sources.Workflows != "" {
		return b.sources.Workflows
	}
	named := b.env.converted("WORKFLOWS_PATH")
	for _, dir := range append([]string{named}, b.dataPaths("workflows")...) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			return dir
		}
	}
	if named != "" {
		b.warn("The templates folder %s was not found.", plain(named))
	}
	return ""
}

// dataPaths returns the usual places of a folder in v1's data folder.
func (b *Bringer) dataPaths(name string) (paths []string) {
	if b.sources.Env != "" {
		paths = append(paths, filepath.Join(filepath.Dir(b.sources.Env), "data", name))
	}
	if b.sources.UserData != "" {
		paths = append(paths, filepath.Join(b.sources.UserData, "..", name))
	}
	return paths
}

// findTemplates reads the files that v1 copied to everyone. It follows no link out of the folder.
func (b *Bringer) findTemplates(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	for _, e := range entries {
		if hidden(e.Name()) || !strings.EqualFold(path.Ext(e.Name()), ".json") {
			continue
		}
		t := readTemplate(root, e.Name())
		item := &setupItem{Kind: kindTemplate, Name: t.name, Title: plain(t.name), keys: []string{"WORKFLOWS_PATH"}, change: t}
		if t.unusable != "" {
			item.State, item.Why = stateUnusable, t.unusable
		}
		b.setup = append(b.setup, item)
	}
	return errors.Join(err, root.Close())
}

func readTemplate(root *os.Root, name string) *template {
	t := &template{name: name}
	info, err := root.Stat(name)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > maxConverted) {
		err = errors.New("it is too large, or not a regular file")
	}
	if err == nil {
		t.data, err = root.ReadFile(name)
	}
	if err != nil {
		t.unusable = "This file can't be read: " + why(err) + "."
		return t
	}
	t.content = contentDigest(t.data)
	if _, err := templates.ReadUpload(t.data); err != nil {
		t.unusable = cluster.MessageOf(err)
	}
	return t
}

// contentDigest identifies a workflow, whatever its encoding and indentation.
func contentDigest(raw []byte) cluster.Ref {
	var compact bytes.Buffer
	if text, err := written.Text(raw); err == nil && json.Compact(&compact, []byte(text)) == nil {
		raw = compact.Bytes()
	}
	return digestOf(raw)
}

func (t *template) request() map[string]any { return map[string]any{"name": t.name, "file": t.data} }

func (t *template) check(ctx context.Context, b *Bringer) (setupState, error) {
	var read struct{ Duplicate bool }
	if err := b.post(ctx, "/api/templates/read", t.request(), &read); err != nil || read.Duplicate {
		return stateAlready, err
	}
	if slices.ContainsFunc(b.view.Templates, func(have status.Template) bool { return strings.EqualFold(have.Name+".json", t.name) }) {
		return stateKept, nil
	}
	return stateFound, nil
}

func (t *template) apply(ctx context.Context, b *Bringer) (string, error) {
	return "", b.post(ctx, "/api/templates/add", t.request(), nil)
}

// withoutTemplateCopies leaves out the unchanged copies that v1 gave to everyone. If the workshop
// doesn't get a template, one copy goes to the instructor instead, so that nothing is lost.
func (b *Bringer) withoutTemplateCopies(all []found) (rest []found) {
	kept := map[*setupItem]bool{}
	for _, f := range all {
		item := b.copiedTemplate(f)
		switch {
		case item == nil:
			rest = append(rest, f)
		case item.inUse() || item.State == stateEarlier || kept[item]:
			b.templateCopies++
			b.report.ignore(f.source, 1, "an unchanged copy of a v1 template")
		default:
			kept[item] = true
			// Under its own name, it would hide a template of that name from the instructor.
			f.User, f.Path = b.ready.Instructor, "workflows/v1/"+path.Base(f.Path)
			rest = append(rest, f)
		}
	}
	return rest
}

// copiedTemplate returns the template that has the file's name and content, or nil.
func (b *Bringer) copiedTemplate(f found) *setupItem {
	for _, item := range b.setup {
		t, ok := item.change.(*template)
		if !ok || f.Area != Document || f.Path != "workflows/"+t.name || f.Size > maxConverted {
			continue
		}
		in, err := f.open()
		if err != nil {
			return nil // Importing the file reports the error.
		}
		raw, err := io.ReadAll(in)
		if errors.Join(err, in.Close()) == nil && contentDigest(raw) == t.content {
			return item
		}
	}
	return nil
}
