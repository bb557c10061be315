// Package catalogue is the table of model files: what each is, where it can be had, on which terms,
// and which machines hold it. It promises that no name in it leads out of its folder, and that what a
// machine says of its files stands apart from what the workshop holds for true. It refuses to know how
// far a download is: that changes each second, and is the leader's memory.
package catalogue

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// ID names a model as ComfyUI does.
type ID struct {
	Owner  cluster.User `cbor:"1,keyasint,omitempty" json:"owner,omitempty"` // "" = everybody's
	Folder string       `cbor:"2,keyasint" json:"folder"`
	Name   string       `cbor:"3,keyasint" json:"name"` // below the folder, with slashes
}

// String is FOLDER/NAME, with "OWNER:" before somebody's own.
func (id ID) String() string {
	return strings.TrimPrefix(string(id.Owner)+":", ":") + id.Folder + "/" + id.Name
}

// InJobs is how jobs and workers' claims name it.
func (id ID) InJobs() string { return path.Join(string(id.Owner), id.Name) }

var (
	folderName = regexp.MustCompile(`^\w[\w-]{0,39}$`)
	endings    = []string{".safetensors", ".sft", ".gguf", ".ckpt", ".pt", ".pth", ".bin", ".onnx"}
)

// Check refuses, with Invalid, what cannot be a model's place below a models folder.
func (id ID) Check() error {
	odd := func(part string) bool { return part == "" || part[0] == '.' }
	unseen := func(r rune) bool { return !unicode.IsPrint(r) || r == '\\' }
	switch {
	case !folderName.MatchString(id.Folder) || id.Owner != "" && !id.Owner.Valid():
		return cluster.Errorf(cluster.Invalid, "%.60q is not a model folder. Use a folder such as checkpoints, loras or vae.", id.Folder)
	case len(id.Name) > 200 || !utf8.ValidString(id.Name) || strings.ContainsFunc(id.Name, unseen) || slices.ContainsFunc(strings.Split(id.Name, "/"), odd):
		return cluster.Errorf(cluster.Invalid, "%.60q is not a valid model name. Use up to 200 characters, with no backslashes. File and subfolder names can't be empty or start with a dot.", id.Name)
	case !slices.Contains(endings, strings.ToLower(path.Ext(id.Name))):
		return cluster.Errorf(cluster.Invalid, "%.60q doesn't look like a model file. The name must end in a model extension such as .safetensors or .gguf.", id.Name)
	}
	return nil
}

// Inert reports whether such a file holds numbers only. The others are pickles, which can run code.
func (id ID) Inert() bool { return slices.Contains(endings[:3], strings.ToLower(path.Ext(id.Name))) }

// Witness is on whose word a model's digest stands.
type Witness string

// The witnesses.
const (
	ByHub        Witness = "hub"
	ByInstructor Witness = "instructor"
	ByTemplate   Witness = "template"
	ByUpload     Witness = "upload"
	ByMachine    Witness = "machine" // the first copy's; nothing outside confirms it
)

// Facts are what is known of the file itself. What is not known is empty.
type Facts struct {
	Size    int64       `cbor:"10,keyasint,omitempty" json:"size"`
	SHA256  cluster.Ref `cbor:"11,keyasint,omitempty" json:"sha256"`
	Witness Witness     `cbor:"12,keyasint,omitempty" json:"sha256_from"`
	Pinned  string      `cbor:"13,keyasint,omitempty" json:"pinned,omitempty"` // its link at the hub's commit that has these bytes
	Licence Licence     `cbor:"14,keyasint,omitzero" json:"licence"`
}

// Model is a row. Its lists are replaced, never changed.
type Model struct {
	ID
	Facts
	Link      string           `cbor:"20,keyasint,omitempty" json:"link"`
	AskedBy   cluster.User     `cbor:"21,keyasint,omitempty" json:"asked_by,omitempty"`  // the participant who gave Link
	Templates []string         `cbor:"22,keyasint,omitempty" json:"templates,omitempty"` // see RequiredBy and OptionalFor
	Wanted    int64            `cbor:"23,keyasint,omitempty" json:"wanted"`              // 0 = machines do not fetch it; else the lowest comes first, and another number is a new try
	Keep      bool             `cbor:"24,keyasint,omitempty" json:"keep"`                // it shall be with the workshop's files, and so in backups
	Kept      bool             `cbor:"25,keyasint,omitempty" json:"kept"`                // it is, as the blob SHA256
	Remove    []cluster.NodeID `cbor:"26,keyasint,omitempty" json:"-"`                   // machines that have yet to delete it
	Verify    int64            `cbor:"27,keyasint,omitempty" json:"-"`                   // another number: all copies are read again
	Version   int64            `cbor:"28,keyasint,omitempty" json:"-"`                   // rises with each change
	Sources   []Source         `cbor:"29,keyasint,omitempty" json:"-"`                   // since level 11
	Replace   int64            `cbor:"30,keyasint,omitempty" json:"-"`                   // the Modified of the protected copy that may be replaced
	Bucket    BucketFile       `cbor:"31,keyasint,omitzero" json:"-"`
}

// Judge says what is wrong with a copy, "" if jobs may load it. A sound file of another size is
// another model of the same name, as hubs have many: it stays in use until this one is asked for. So does
// any file as long as the digest comes from a participant's link that nobody has approved. A protected
// file of another size is not used, because not every format shows that it was cut short.
func (m *Model) Judge(c Copy) Trouble {
	if c.Trouble == "" && m.Differs(c) && (m.Wanted != 0 || (c.Size == m.Size || c.Protected) && m.AskedBy == "") {
		return WrongDigest
	}
	return c.Trouble
}

// Learn takes in what a link has told. What is known stays, and what it says of other bytes is left out.
func (m *Model) Learn(f Facts) {
	if f.SHA256 != "" {
		if m.SHA256 != "" && m.SHA256 != f.SHA256 {
			return
		}
		m.SHA256, m.Witness, m.Pinned = f.SHA256, f.Witness, f.Pinned
	}
	m.Size, m.Licence = cmp.Or(m.Size, f.Size), cmp.Or(f.Licence, m.Licence)
}
