package install

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// OpenCV is published under four names that all install the same cv2 folder, so two of them
// corrupt each other. The two that are not headless also need libGL, which servers lack. An
// environment therefore gets exactly one headless build.

// openCVName matches any of the four at the start of a requirement. Group 1 is set for the builds
// with the extra modules, and group 2 is the rest of the line.
var openCVName = regexp.MustCompile(`(?i)^opencv[-_.](contrib[-_.])?python(?:[-_.]headless)?([^\w.-].*|)$`)

const (
	openCVPlain   = "opencv-python-headless"
	openCVContrib = "opencv-contrib-python-headless"
)

// openCV4 returns constraints that keep OpenCV below version 5, whose wheels cannot read or write EXR.
func openCV4() []string {
	return []string{openCVPlain + "<5", openCVContrib + "<5", "opencv-python<5", "opencv-contrib-python<5"}
}

// openCVBuild is the headless build that satisfies all of some requirements or pins.
func openCVBuild(lines []string) string {
	for _, line := range lines {
		if m := openCVName.FindStringSubmatch(line); m != nil && m[1] != "" {
			return openCVContrib
		}
	}
	return openCVPlain
}

// renameOpenCV makes all requirements name one build, so that their versions are resolved together.
func renameOpenCV(needs []string) []string {
	build, out := openCVBuild(needs), slices.Clone(needs)
	for i, line := range out {
		if m := openCVName.FindStringSubmatch(line); m != nil {
			out[i] = build + m[2]
		}
	}
	return out
}

// mergeOpenCV replaces the builds that other libraries pulled in with a single one. It takes the
// lowest version, because the resolver only picks an older one when something requires it.
func mergeOpenCV(pins []string) []string {
	var out, versions []string
	for _, pin := range pins {
		if m := openCVName.FindStringSubmatch(pin); m != nil {
			versions = append(versions, strings.TrimPrefix(m[2], "=="))
		} else {
			out = append(out, pin)
		}
	}
	if len(versions) == 0 {
		return out
	}
	lowest := slices.MinFunc(versions, func(a, b string) int { return slices.Compare(versionNumbers(a), versionNumbers(b)) })
	return append(out, openCVBuild(pins)+"=="+lowest)
}

func versionNumbers(version string) (numbers []int) {
	for part := range strings.SplitSeq(version, ".") {
		n, err := strconv.Atoi(part)
		if err != nil {
			break
		}
		numbers = append(numbers, n)
	}
	return numbers
}
