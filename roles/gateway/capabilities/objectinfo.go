package capabilities

import (
	"crypto/sha256"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/valyala/fasthttp"
)

// listCache keeps the compressed object_info of the file lists in use: megabytes
// that differ only in which pictures a LoadImage offers.
type listCache struct {
	mu    sync.Mutex
	order [][32]byte
	body  map[[32]byte][]byte // gzip
}

// maxLists bounds it.
const maxLists = 8

// mended gives every class the module that newer pages read without looking: a
// null there and the page never opens. One fork's own classes have it.
func mended(info *workflow.ObjectInfo) *workflow.ObjectInfo {
	var changed []*workflow.Class
	for _, name := range info.Names() {
		class, _ := info.Class(name)
		if class.PythonModule != "" {
			continue
		}
		fields, err := rawjson.ParseObject(class.Raw)
		if err != nil {
			continue // not an object: a page passes over it
		}
		fields.Set("python_module", []byte(`"nodes"`))
		if raw, err := fields.MarshalJSON(); err == nil {
			changed = append(changed, workflow.ParseClass(name, raw))
		}
	}
	if len(changed) == 0 {
		return info
	}
	return info.With(changed...)
}

// ObjectInfo is GET /object_info: every class, with this user's own files in
// place of the worker's.
func (k *Known) ObjectInfo(c *web.Call) {
	info, version := k.classes()
	mine := k.Offered(c.User)
	key := mine.key(version)
	k.lists.mu.Lock()
	body, ok := k.lists.body[key]
	k.lists.mu.Unlock()
	if !ok {
		own, err := mine.Apply(info, info.Names())
		if err != nil {
			c.Fail(err)
			return
		}
		body = fasthttp.AppendGzipBytesLevel(nil, own.Marshal(), fasthttp.CompressBestSpeed)
		k.lists.keep(key, body)
	}
	if !c.UserDataNotModified(body) {
		c.Gzipped(body)
	}
}

func (k *Known) current() (*workflow.ObjectInfo, int) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.merged.Info, k.version
}

func (l *listCache) keep(key [32]byte, body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.body == nil {
		l.body = map[[32]byte][]byte{}
	}
	if _, ok := l.body[key]; ok {
		return
	}
	l.body[key] = body
	l.order = append(l.order, key)
	if len(l.order) > maxLists {
		delete(l.body, l.order[0])
		l.order = l.order[1:]
	}
}

// ObjectInfoOf is GET /object_info/{class}; an unknown class is {}.
func (k *Known) ObjectInfoOf(c *web.Call) {
	info, _ := k.classes()
	if _, ok := info.Class(c.Params["class"]); !ok {
		c.JSON([]byte("{}"))
		return
	}
	own, err := k.Offered(c.User).Apply(info, []string{c.Params["class"]})
	if err != nil {
		c.Fail(err)
		return
	}
	class, _ := own.Class(c.Params["class"])
	c.JSON(workflow.NewObjectInfo(class).Marshal())
}

// classes are what the workers said they have; before any has, what the
// workshop's own workflows show. Never nothing: a page would open with every
// node red, and people would save that.
func (k *Known) classes() (info *workflow.ObjectInfo, version int) {
	if info, version = k.current(); info != nil {
		return info, version
	}
	return k.cfg.Templates().Inferred, 0
}

// offer is what a user's nodes may choose from of their own.
type offer struct {
	files  map[files.Area][]string // in the root of an area; two more lists stand under names of their own
	saved  map[string][]string     // by "Class.input": what earlier jobs of theirs have left at some ComfyUI
	wanted map[string][]string     // see Known.wanted
	lists  inventory.FileLists

	loaders inventory.Loaders
}

const (
	offer3D      files.Area = "input/3d" // models in any folder below 3d, as 3d/a/b.glb
	offerFolders files.Area = "input/"   // the folders of input
)

// Offered lists what of a user's files ComfyUI would list.
func (k *Known) Offered(u cluster.User) offer {
	doc := k.Doc()
	out := offer{files: map[files.Area][]string{}, saved: doc.Saved[string(u)], wanted: k.wanted(u), lists: doc.FileLists, loaders: k.modelLoaders()}
	use := nestedUseOf(doc.FileLists)
	k.cfg.Tables.Files(func(t *files.Table) {
		for _, area := range []files.Area{files.Input, files.Output} {
			for _, f := range t.Files(u, area) {
				sub := f.Place.Subfolder
				if sub == "" {
					out.files[area] = append(out.files[area], f.Place.Name)
				} else if doc.Workspaces {
					out.addNested(f.Place, use)
				}
				if area == files.Output || sub == "" {
					continue
				}
				if sub == "3d" || strings.HasPrefix(sub, "3d/") {
					out.files[offer3D] = append(out.files[offer3D], sub+"/"+f.Place.Name)
				}
				for ; sub != "."; sub = path.Dir(sub) {
					out.files[offerFolders] = append(out.files[offerFolders], sub)
				}
			}
		}
	})
	for area := range out.files {
		slices.Sort(out.files[area])
		out.files[area] = slices.Compact(out.files[area])
	}
	return out
}

func (o offer) key(version int) [32]byte {
	h := sha256.New()
	h.Write([]byte{byte(version), byte(version >> 8), byte(version >> 16)})
	add := func(list string, names []string) {
		h.Write([]byte(list))
		for _, name := range names {
			h.Write([]byte(name))
			h.Write([]byte{0})
		}
	}
	for _, area := range slices.Sorted(maps.Keys(o.files)) {
		add(string(area), o.files[area])
	}
	for _, list := range slices.Sorted(maps.Keys(o.saved)) {
		add(list, o.saved[list])
	}
	for _, folder := range slices.Sorted(maps.Keys(o.wanted)) {
		add(folder, o.wanted[folder])
	}
	return [32]byte(h.Sum(nil))
}

// Apply puts the user's own into the lists of the named classes: in place of the
// worker's files, which are other people's, and beside the models of all.
func (o offer) Apply(info *workflow.ObjectInfo, names []string) (*workflow.ObjectInfo, error) {
	var changed []*workflow.Class
	for _, name := range names {
		class, ok := info.Class(name)
		if !ok {
			continue
		}
		now := class.MapOptions(func(in workflow.InputSpec) ([]json.RawMessage, bool) {
			own, ok := o.choices(class, in)
			if !ok {
				return nil, false
			}
			options := make([]json.RawMessage, len(own))
			for i, name := range own {
				options[i] = rawjson.Quote(name)
			}
			return options, true
		})
		if now != class {
			changed = append(changed, now)
		}
	}
	if len(changed) == 0 {
		return info, nil
	}
	return info.With(changed...), nil
}

// choices are those of one input; false if they are the same for everybody.
func (o offer) choices(class *workflow.Class, in workflow.InputSpec) ([]string, bool) {
	sources := o.lists.Of(class.Name, in.Key)
	var listed []string
	switch class.Takes(class.Name, in.Name) {
	case workflow.File:
		area := files.Input
		if strings.HasPrefix(class.Name, "Load3D") {
			area = offer3D
		} else if class.Name == "LoadImageOutput" {
			area = files.Output
		} else if chosen := files.Area(in.Folder); chosen.Valid() {
			area = chosen
		}
		own := pick(o.files[area], in.Upload)
		if slices.Contains(in.OptionNames(), "none") { // no file is a choice, too
			own = append([]string{"none"}, own...)
		}
		return own, true
	case workflow.Folder:
		if class.Core() || len(sources) == 0 {
			return pick(o.files[offerFolders], ""), true
		}
		markers := inventory.Markers()
		// ComfyUI creates the 3d folder while it lists its nodes.
		fixed := slices.DeleteFunc(in.OptionNames(), func(name string) bool { return name == "3d" || slices.Contains(markers, "input/"+name+"/") })
		return append(fixed, beyond(fixed, o.listed(sources))...), true
	case workflow.Dataset:
		listed = o.files[offerDatasets]
	default:
		listed = o.listed(sources)
	}
	if loader := o.loaders.Of(class.Name, in.Key); !class.Core() && loader.Unfiltered && len(loader.Folders) == 1 {
		listed = slices.Concat(listed, o.wanted[loader.Folders[0]])
	}
	own := beyond(in.OptionNames(), listed, o.saved[class.Name+"."+in.Key], o.wanted[workflow.Loads(class.Name, in.Name)])
	return append(in.OptionNames(), own...), len(own) > 0
}

// Offers reports whether a class has a name in the list of an input.
func Offers(class *workflow.Class, input, name string) bool {
	in, _ := class.Input(input)
	return slices.Contains(in.OptionNames(), name)
}

// pick keeps the names that fit an upload flag.
func pick(names []string, flag string) []string {
	out := []string{}
	for _, n := range names {
		ctype, _ := web.MediaType(n)
		kind, _, _ := strings.Cut(ctype, "/")
		switch flag {
		case "image_upload", "animated_image_upload":
			if kind != "image" {
				continue
			}
		case "video_upload":
			if kind != "video" && !strings.EqualFold(path.Ext(n), ".gif") {
				continue
			}
		case "audio_upload":
			if kind != "audio" && kind != "video" {
				continue
			}
		}
		out = append(out, n)
	}
	return out
}
