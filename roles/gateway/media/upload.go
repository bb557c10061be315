package media

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"path"
	"strings"
	"unicode"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sources"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/valyala/fasthttp"
)

// form is an upload: its one file, stored already, and its small fields.
type form struct {
	name   string
	place  files.Place // where it shall go
	ref    cluster.Ref
	size   int64
	fields map[string]string
	file   *quota.Arrival // nil = there was none
	part   string         // what the part with the file is called
}

// maxField bounds a field of an upload that is not the file, in bytes.
const maxField = 64 << 10

// errUnusable is answered as ComfyUI does, without a word.
var errUnusable = errors.New("the upload has no file or no valid destination folder")

// readForm streams a multipart body: the file goes to the blob store as it comes and
// is never whole in memory. It is kept only if the whole form is well and fits finds
// nothing wrong with it. Without an error, close must be called when the file stands
// in the table or will not.
func (m *Store) readForm(c *web.Call, part string, fits func(*form) error) (*form, error) {
	kind, params, err := mime.ParseMediaType(string(c.Request.Header.ContentType()))
	if err != nil || kind != "multipart/form-data" || params["boundary"] == "" {
		return nil, cluster.Errorf(cluster.Invalid, "Uploads must be multipart/form-data, with the file in the \"image\" field.")
	}
	own := m.cfg.Quotas.Of(c.User)
	if err := own.Room(int64(max(0, c.Request.Header.ContentLength()))); err != nil {
		return nil, err // before its bytes have travelled
	}
	body := c.RequestBodyStream()
	if body == nil {
		body = http.NoBody
	}
	f := &form{fields: map[string]string{}, part: part}
	parts := multipart.NewReader(&limitedReader{r: body, left: m.cfg.MaxUpload, limit: m.cfg.MaxUpload}, params["boundary"])
	file, err := f.read(parts)
	if err != nil {
		return nil, uploadError(err)
	}
	if file == nil {
		return nil, errUnusable
	}
	f.name = file.FileName()
	f.file = own.Arrive(file, func() error {
		if again, err := f.read(parts); err != nil || again != nil {
			return cmp.Or(err, error(cluster.Errorf(cluster.Invalid, "Upload one file at a time.")))
		}
		var err error
		if f.place, err = f.target(); err != nil {
			return errUnusable
		}
		return fits(f)
	})
	if f.ref, f.size, err = m.storeFor(int64(c.Request.Header.ContentLength()))(c, f.file, -1); err != nil {
		f.close()
		return nil, uploadError(err)
	}
	own.Lately(f.size)
	return f, nil
}

// storeFor returns the function that stores an admitted upload of a size, which is negative if
// unknown. A small one may cross the limit for new work, so that it succeeds whenever a job would.
func (m *Store) storeFor(size int64) func(context.Context, io.Reader, int64) (cluster.Ref, int64, error) {
	if size >= 0 && size <= quota.SmallUpload {
		return m.cfg.Blobs.Put
	}
	return m.cfg.Take
}

func (f *form) close() { f.file.Entered() }

// read takes fields up to the next file, nil = there is none.
func (f *form) read(parts *multipart.Reader) (file *multipart.Part, err error) {
	for {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if part.FormName() == f.part && part.FileName() != "" {
			return part, nil
		}
		raw, err := io.ReadAll(io.LimitReader(part, maxField+1))
		if err != nil {
			return nil, err
		}
		if len(raw) > maxField || len(f.fields) > 50 {
			return nil, cluster.Errorf(cluster.Invalid, "The upload has too many form fields, or one of them is too long.")
		}
		f.fields[part.FormName()] = string(raw)
	}
}

// ErrTooLarge refuses a file over MaxUpload.
var ErrTooLarge = cluster.Errorf(cluster.TooLarge, "This file is over the workshop's upload limit. Ask your instructor if you need to use it.")

// TooLarge is ErrTooLarge with the limit in its message.
func TooLarge(limit int64) error {
	return cluster.Errorf(cluster.TooLarge, "This file is over the workshop's upload limit of %s. Ask your instructor if you need to use it.", web.InBytes(limit))
}

type limitedReader struct {
	r     io.Reader
	left  int64
	limit int64
}

func (l *limitedReader) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, TooLarge(l.limit)
	}
	n, err := l.r.Read(p[:min(int64(len(p)), l.left)])
	l.left -= int64(n)
	return n, err
}

func uploadError(err error) error {
	var known *cluster.Error
	switch {
	case errors.As(err, &known):
		return known
	case errors.Is(err, errUnusable):
		return errUnusable
	}
	return ErrInterrupted
}

// ErrInterrupted refuses an upload whose body ended early or is malformed.
var ErrInterrupted = cluster.Errorf(cluster.Invalid, "The upload was interrupted or couldn't be read. Try again.")

// refused answers an upload that was not taken.
func (m *Store) refused(c *web.Call, err error) {
	c.SetConnectionClose() // what was not read of the body is not worth reading
	if errors.Is(err, errUnusable) {
		c.Empty(fasthttp.StatusBadRequest)
		return
	}
	c.Fail(err)
}

// target is where an upload shall go.
func (f *form) target() (files.Place, error) {
	p := files.Place{Area: files.Input}
	if t := f.fields["type"]; t != "" {
		p.Area = files.Area(t)
	}
	if !p.Area.Valid() {
		return p, cluster.Errorf(cluster.Invalid, "type must be input, temp or output")
	}
	var err error
	if p.Subfolder, err = files.CleanSubfolder(strings.ReplaceAll(f.fields["subfolder"], `\`, "/")); err != nil {
		return p, err
	}
	p.Name, err = PlainName(f.name)
	return p, err
}

// PlainName is what an upload is called here, or Invalid. A browser may send a path; the last part is
// the file's name.
func PlainName(name string) (string, error) {
	name = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		if cluster.IsDirectionOverride(r) {
			return -1
		}
		return r
	}, path.Base(strings.ReplaceAll(name, `\`, "/")))
	_, err := files.CleanPath(name)
	return name, err
}

func (f *form) overwrite() bool {
	return f.fields["overwrite"] == "true" || f.fields["overwrite"] == "1"
}

// UploadImage is POST /upload/image, for media of any kind.
func (m *Store) UploadImage(c *web.Call) {
	f, err := m.readForm(c, "image", func(f *form) (err error) {
		m.cfg.Files(func(t *files.Table) { err = t.Fits(f.command(c.User)) })
		return err
	})
	if err != nil {
		m.refused(c, err)
		return
	}
	defer f.close()
	if f.fields["workshop_reuse"] == "true" { // ComfyUI's page sends the same recording under a new name for every run.
		m.cfg.Files(func(t *files.Table) { f.place.Name = sources.EarlierName(t, c.User, f.place, f.ref) })
	}
	m.putFile(c, f.command(c.User))
}

func (f *form) command(u cluster.User) *files.PutInput {
	return &files.PutInput{User: u, Place: f.place, Ref: f.ref, Size: f.size, Overwrite: f.overwrite()}
}

func (m *Store) putFile(c *web.Call, cmd *files.PutInput) {
	out, err := web.Commit(c, m.cfg.Propose, cmd)
	if err != nil {
		c.Fail(err)
		return
	}
	var p files.Place
	if err := out.Decode(&p); err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"name": p.Name, "subfolder": p.Subfolder, "type": string(p.Area)})
}

// Keep stores a body that is a file by itself.
func (m *Store) Keep(c *web.Call, p files.Place) error {
	_, err := m.Enter(c, files.PutInput{Place: p, Size: int64(len(c.Body)), Overwrite: true}, bytes.NewReader(c.Body))
	return err
}

// Enter stores a file of the caller's, within their limits, and returns where it stands. Of cmd
// Place, Size and Overwrite count.
func (m *Store) Enter(c *web.Call, cmd files.PutInput, from io.Reader) (p files.Place, err error) {
	cmd.User = c.User
	own := m.cfg.Quotas.Of(c.User)
	if err := own.Room(cmd.Size); err != nil {
		return p, err
	}
	if m.cfg.Files(func(t *files.Table) { err = t.Fits(&cmd) }); err != nil {
		return p, err
	}
	if cmd.Ref, cmd.Size, err = m.storeFor(cmd.Size)(c, from, cmd.Size); err != nil {
		return p, err
	}
	own.Lately(cmd.Size)
	out, err := web.Commit(c, m.cfg.Propose, &cmd)
	if err == nil {
		err = out.Decode(&p)
	}
	return p, err
}

// Receive takes an upload of Comfy's SDKs: the file is called file, and file_path says where
// among the person's inputs it goes.
func (m *Store) Receive(c *web.Call) (files.File, error) {
	f, err := m.readForm(c, "file", func(f *form) (err error) {
		clean, err := files.CleanPath(strings.TrimPrefix(cmp.Or(f.fields["file_path"], f.name), "input/"))
		if err != nil {
			return err
		}
		if f.place = files.PlaceOf(files.Input, clean); workflow.IsModel(clean) {
			return cluster.Errorf(cluster.Forbidden, "Models can't be added through the API in this workshop. Ask your instructor.")
		}
		m.cfg.Files(func(t *files.Table) { err = t.Fits(f.command(c.User)) })
		return err
	})
	if errors.Is(err, errUnusable) {
		err = cluster.Errorf(cluster.Invalid, "%s", errUnusable.Error())
	}
	if err != nil {
		return files.File{}, err
	}
	defer f.close()
	out, err := web.Commit(c, m.cfg.Propose, f.command(c.User))
	if err != nil {
		return files.File{}, err
	}
	file := files.File{Ref: f.ref, Size: f.size, Created: m.cfg.Now().UnixMilli()}
	return file, out.Decode(&file.Place)
}

// UploadMask is POST /upload/mask: the alpha of the upload goes onto the
// picture that original_ref names.
func (m *Store) UploadMask(c *web.Call) {
	var original files.File
	f, err := m.readForm(c, "image", func(f *form) (err error) {
		ok := false
		if original, ok = m.maskOriginal(c, f); !ok {
			return errUnusable
		}
		m.cfg.Files(func(t *files.Table) { err = t.Fits(f.command(c.User)) })
		return err
	})
	if err != nil {
		m.refused(c, err)
		return
	}
	defer f.close()
	raw, err := m.masked(c, original, f)
	if err != nil {
		c.Fail(err)
		return
	}
	if f.ref, f.size, err = m.storeFor(int64(len(raw)))(c, bytes.NewReader(raw), int64(len(raw))); err != nil {
		c.Fail(err)
		return
	}
	m.cfg.Quotas.Of(c.User).Lately(f.size)
	m.putFile(c, f.command(c.User))
}

func (m *Store) maskOriginal(c *web.Call, f *form) (file files.File, ok bool) {
	var ref struct {
		Filename  string `json:"filename"`
		Subfolder string `json:"subfolder"`
		Type      string `json:"type"`
	}
	if json.Unmarshal([]byte(f.fields["original_ref"]), &ref) != nil {
		return file, false
	}
	if ref.Type == "" {
		ref.Type = string(files.Output)
	}
	name, folder := workflow.SplitAnnotation(ref.Filename)
	if folder == "" {
		folder = ref.Type
	}
	p := files.Place{Area: files.Area(folder), Subfolder: strings.Trim(ref.Subfolder, "/"), Name: name}
	m.cfg.Files(func(t *files.Table) { file, ok = t.File(c.User, p) })
	return file, ok
}

// masked puts the mask's alpha on the original, as PNG.
func (m *Store) masked(c *web.Call, original files.File, mask *form) ([]byte, error) {
	texts, err := m.pngTexts(c, original.Ref)
	if err != nil {
		return nil, err
	}
	out := c.Hold()
	defer out.Close()
	if err := m.pictures.Masked(c, string(c.User), out, m.source(c, original), m.source(c, files.File{Ref: mask.ref, Size: mask.size})); err != nil {
		return nil, unread(err)
	}
	return withTexts(out.All(), texts), nil
}
