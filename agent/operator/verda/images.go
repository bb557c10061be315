package verda

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ErrNoImage means that Verda lists no image that a machine could be rented with.
var ErrNoImage = errors.New("no usable image")

type imageJSON struct {
	Name    string `json:"image_type"`
	Title   string `json:"name"`
	Cluster bool   `json:"is_cluster"`
}

// images lists what can be ordered for a type. A type's own supported_os also has retired names.
func (c *Client) images(ctx context.Context, typeName string) (rows []imageJSON, names []string, err error) {
	rows, err = get[[]imageJSON](ctx, c, "/images?instance_type="+url.QueryEscape(typeName))
	rows = slices.DeleteFunc(rows, func(r imageJSON) bool { return r.Name == "" })
	for _, r := range rows {
		names = append(names, r.Name)
	}
	return rows, names, err
}

// Image chooses an Ubuntu image with CUDA for a type. Verda renames its images from time to time, so
// they are compared by the versions in their names.
func (c *Client) Image(ctx context.Context, typeName string) (string, error) {
	rows, names, err := c.images(ctx, typeName)
	if err != nil {
		return "", err
	}
	var best string
	var bestRank []int
	for _, r := range rows {
		image := parseImage(r.Name)
		if image.ubuntu == 0 || image.cuda == 0 {
			image = parseImage(r.Name + " " + r.Title)
		}
		rank := image.rank(strings.Contains(strings.ToLower(typeName), "v100"))
		if !r.Cluster && slices.Compare(rank, bestRank) > 0 {
			best, bestRank = r.Name, rank
		}
	}
	if best == "" {
		return "", noImage(typeName, "none of Verda's images was recognised as Ubuntu with CUDA", names)
	}
	return best, nil
}

// NamedImage returns Verda's spelling of the image that the admin named. It accepts only a listed
// image: an order also takes a volume's ID as its image, and would delete that volume with the machine.
func (c *Client) NamedImage(ctx context.Context, typeName, name string) (string, error) {
	_, names, err := c.images(ctx, typeName)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(names, func(listed string) bool { return strings.EqualFold(listed, name) })
	if i < 0 {
		return "", noImage(typeName, fmt.Sprintf("Verda doesn't offer %.80q", name), names)
	}
	return names[i], nil
}

func noImage(typeName, why string, names []string) error {
	listed := strings.Join(names, ", ")
	if listed == "" {
		listed = "no images"
	}
	return fmt.Errorf("%w for %s: %s. Verda lists %.1500s", ErrNoImage, typeName, why, listed)
}

// image holds the parts of an image's name. A version is 0 if the name has none.
type image struct {
	ubuntu          int // the release's year, such as 24
	cuda, cudaMinor int
	v100            bool
	words           []string // the rest of the name
}

var (
	ubuntuVersion = regexp.MustCompile(`(?:^|\D)([2-9]\d)[._ -]?04(?:\D|$)|ubuntu[._ -]?([2-9]\d)(?:\D|$)`)
	cudaVersion   = regexp.MustCompile(`cu(?:da)?[._ -]?v?(\d\d)(?:[._-]?(\d\d?)(?:\D|$))?`)
	imageWord     = regexp.MustCompile(`k[38]s|[a-z]+`)
)

func parseImage(name string) (im image) {
	name = strings.ToLower(name)
	name = strings.NewReplacer("jammy", " 22.04 ", "noble", " 24.04 ", "resolute", " 26.04 ").Replace(name)
	im.v100 = strings.Contains(name, "v100")
	name = strings.ReplaceAll(name, "v100", " ")
	number := func(digits string) int {
		n, _ := strconv.Atoi(digits) // 0 if the group is empty
		return n
	}
	if match := ubuntuVersion.FindStringSubmatch(name); match != nil {
		im.ubuntu = number(match[1] + match[2])
		// In "cuda13-24.04", the year must not be taken for CUDA's minor version.
		name = strings.Replace(name, strings.TrimFunc(match[0], func(r rune) bool { return r < '0' || r > '9' }), " ", 1)
	}
	if match := cudaVersion.FindStringSubmatch(name); match != nil {
		im.cuda, im.cudaMinor = number(match[1]), number(match[2])
	}
	im.words = slices.DeleteFunc(imageWord.FindAllString(name, -1), func(word string) bool {
		return slices.Contains([]string{"ubuntu", "lts", "cuda", "cu", "v"}, word)
	})
	return im
}

// rank returns a key that is larger for a better image, or nil for an unsuitable one.
func (im image) rank(forV100 bool) []int {
	unknown := 0
	for _, word := range im.words {
		switch word {
		case "cc", "confidential", "kubernetes", "k8s", "k3s", "cluster", "slurm":
			return nil
		case "open", "docker":
		default:
			unknown++
		}
	}
	// Neither CUDA 13 nor NVIDIA's open kernel driver supports the V100.
	tooNew := im.cuda >= 13 || slices.Contains(im.words, "open")
	if im.ubuntu == 0 || im.cuda == 0 || im.v100 && !forV100 || forV100 && !im.v100 && tooNew {
		return nil
	}
	prefer := func(wanted bool) int {
		if wanted {
			return 1
		}
		return 0
	}
	// The setup script is tested on Ubuntu 24.04, and PyTorch is built for CUDA 13.
	return []int{prefer(im.v100), -unknown, prefer(im.ubuntu == 24), prefer(im.cuda == 13), im.cuda, im.cudaMinor, im.ubuntu, -len(im.words)}
}
