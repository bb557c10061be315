package main

import (
	"maps"
	"slices"
	"strings"
)

// slowBrowserTests run in the slow-browser stage, which .ci/run leaves out. Each is listed with a quicker test that
// covers the same risk.
func slowBrowserTests() map[string]string {
	return map[string]string{
		"TestFilmOnClassroomWiFi":                 "TestEditsWaitForTheConnection",
		"TestClassContinuesOnTheStandby":          "TestTakeoverWithoutCertaintyOrASpareAddress",
		"TestInstructorRestartsAClassOnAFullDisk": "TestAgentStartsOnAFullDisk",
		"TestASlowPreviewStillAppears":            "TestCanvasOnASharedDistantGPU",
		"TestEveryButtonDoubleClicked":            "TestSomeButtonsDoubleClicked",
		"TestUseThisFrame":                        "TestExtractedFrameIsTheRequestedOne",
		"TestBenchTakes":                          "TestTakes",
	}
}

func browser(j *job) error {
	tests, err := findTagged(".", "browser", "")
	if err != nil {
		return err
	}
	slow := slowBrowserTests()
	return browserTests(j, slices.DeleteFunc(tests, func(test taggedTest) bool { return slow[test.name] != "" }))
}

func slowBrowser(j *job) error {
	return matchingBrowserTests(j, "^("+strings.Join(slices.Sorted(maps.Keys(slowBrowserTests())), "|")+")$")
}
