package files

import (
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Limits of a delivery.
const (
	MaxJobFiles     = 20_000 // files from one job's workspace
	MaxBatchSeries  = 128    // series in one request
	MaxBatchFiles   = 512    // files in one request
	MaxSeriesRanges = 1000   // see Series.Ranges

	maxSeriesID = 64 // bytes, also of a fingerprint
	maxCounter  = 999_999_999
)

// Naming says what happens to the names of a series that would collide with earlier files.
type Naming uint8

// The ways of naming.
const (
	// ByCounter shifts ComfyUI's counter to the user's next free numbers, equally for every file.
	ByCounter Naming = iota + 1
	// ByFolder keeps every name and moves the series into a subfolder: run2, run3 and so on.
	ByFolder
	// BySuffix is for one file on its own, which becomes "name (1).ext".
	BySuffix
	// InPlace is for files that the job was given and changed. Each replaces the user's file if
	// that is still what the job was given, and is otherwise named as with BySuffix.
	InPlace
)

// Series is a group of files that one node wrote into one folder, such as a video with its
// workflow PNG, or the frames of a sequence. It is named, recognised as a repeat and refused as a
// whole, however many requests carry its files.
type Series struct {
	ID          string `cbor:"1,keyasint"` // unique in the job, and the same in every attempt
	Area        Area   `cbor:"2,keyasint"`
	Sub         string `cbor:"3,keyasint,omitempty"`
	Naming      Naming `cbor:"4,keyasint"`
	Fingerprint string `cbor:"5,keyasint,omitempty"` // equal for two runs only if the saver and all its files are unchanged
	Count       int64  `cbor:"6,keyasint"`           // of all its files
	Bytes       int64  `cbor:"7,keyasint"`           // likewise
	Reported    bool   `cbor:"8,keyasint,omitempty"` // a node's output lists it, so it is stored even over quota

	// Ranges describes the names. ByCounter has one range, whose Before is the prefix. ByFolder has
	// one for each pattern of names, or none if there are too many, and then needs an empty folder.
	Ranges []NameRange `cbor:"9,keyasint,omitempty"`
	// Files are stored and ready to be recorded. A series without any only asks what would happen.
	Files []SeriesFile `cbor:"10,keyasint,omitempty"`
	// NoRepeat asks for the series to be stored even if an earlier run has the same fingerprint.
	NoRepeat bool `cbor:"11,keyasint,omitempty"`
}

// NameRange describes the names that differ only in one number.
type NameRange struct {
	Before string `cbor:"1,keyasint,omitempty"`
	After  string `cbor:"2,keyasint,omitempty"`
	First  int64  `cbor:"3,keyasint,omitempty"`
	Last   int64  `cbor:"4,keyasint,omitempty"`
}

// SeriesFile is one file of a series, under the name that the job gave it.
type SeriesFile struct {
	Item        string      `cbor:"1,keyasint"` // unique in the job
	Name        string      `cbor:"2,keyasint"`
	Ref         cluster.Ref `cbor:"3,keyasint"`
	Size        int64       `cbor:"4,keyasint"`
	Role        Role        `cbor:"5,keyasint,omitempty"`
	CompanionOf string      `cbor:"6,keyasint,omitempty"`
}

// CounterName is a file name with ComfyUI's counter: Prefix, an underscore, Digits and Rest.
type CounterName struct {
	Prefix string
	Digits string
	Rest   string // such as "_.png", "-audio.mp4" or ".001.png"
}

var counterName = regexp.MustCompile(`^(.*)_(\d{5,9})(\D.*)?$`)

// ParseCounter reports false for a name that cannot have a counter.
func ParseCounter(name string) (CounterName, bool) {
	m := counterName.FindStringSubmatch(name)
	if m == nil {
		return CounterName{}, false
	}
	return CounterName{Prefix: m[1], Digits: m[2], Rest: m[3]}, true
}

// Number returns the counter's value.
func (c CounterName) Number() int64 {
	n, _ := strconv.ParseInt(c.Digits, 10, 64) // at most nine digits always fit
	return n
}

// RangeOf returns the range that holds only name. Its number is the last one before the extension.
func RangeOf(name string) NameRange {
	const digits = "0123456789"
	end := strings.LastIndexAny(strings.TrimSuffix(name, path.Ext(name)), digits) + 1
	before := strings.TrimRight(name[:end], digits)
	n, err := strconv.ParseInt(name[len(before):end], 10, 64)
	if err != nil {
		return NameRange{Before: name}
	}
	return NameRange{Before: before, After: name[end:], First: n, Last: n}
}

// Place returns where the user finds a name of the series, which may be a frame pattern. start is
// the first number with ByCounter, and the number of the run with ByFolder.
func (s *Series) Place(name string, start int64) Place {
	p := Place{s.Area, s.Sub, name}
	switch s.Naming {
	case ByCounter:
		if c, ok := ParseCounter(name); ok {
			p.Name = fmt.Sprintf("%s_%0*d%s", c.Prefix, len(c.Digits), c.Number()-s.Ranges[0].First+start, c.Rest)
		}
	case ByFolder:
		p.Subfolder = runFolder(s.Sub, start)
	case BySuffix, InPlace:
	}
	return p
}

func runFolder(sub string, run int64) string {
	if run <= 1 {
		return sub
	}
	return path.Join(sub, fmt.Sprint("run", run))
}

var errInvalidSeries = cluster.Errorf(cluster.Invalid, "invalid metadata for a job's output files")

// CheckBatch validates a request from a worker, which is not trusted.
func CheckBatch(batch []Series) error {
	ids, items := map[string]bool{}, map[string]bool{}
	for i := range batch {
		s := &batch[i]
		if ids[s.ID] || !s.valid() {
			return errInvalidSeries
		}
		ids[s.ID] = true
		for _, f := range s.Files {
			if items[f.Item] || !s.holds(f) {
				return errInvalidSeries
			}
			items[f.Item] = true
		}
	}
	if len(batch) > MaxBatchSeries || len(items) > MaxBatchFiles {
		return cluster.Errorf(cluster.TooLarge, "too many files in one request")
	}
	return nil
}

func (s *Series) valid() bool {
	sub, err := CleanSubfolder(s.Sub)
	switch {
	case err != nil, sub != s.Sub, !s.Area.Valid():
		return false
	case s.ID == "", len(s.ID) > maxSeriesID, len(s.Fingerprint) > maxSeriesID:
		return false
	case s.Count < max(1, int64(len(s.Files))), s.Bytes < 0, len(s.Ranges) > MaxSeriesRanges:
		return false
	case s.Naming != ByCounter:
		return s.Naming >= ByFolder && s.Naming <= InPlace
	case len(s.Ranges) != 1:
		return false
	}
	r := s.Ranges[0]
	return len(r.Before) <= maxName && r.First >= 0 && r.First <= r.Last && r.Last <= maxCounter && r.Last-r.First < MaxJobFiles
}

func (s *Series) holds(f SeriesFile) bool {
	if checkName(f.Name) != nil || f.Size < 0 || f.Role > RoleCompanion || len(f.CompanionOf) > maxPath {
		return false
	}
	if s.Naming != ByCounter {
		return true
	}
	c, ok := ParseCounter(f.Name)
	r := s.Ranges[0]
	return ok && c.Prefix == r.Before && c.Number() >= r.First && c.Number() <= r.Last
}
