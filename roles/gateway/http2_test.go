package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

// TestOverHTTP2 repeats the limit and isolation tests, and those of streamed responses, over HTTP/2.
// Add a test here if its result could depend on the protocol.
func TestOverHTTP2(t *testing.T) {
	if race.Enabled || os.Getenv("COMFYUME_TEST_SLOW") == "" {
		t.Skip("slowly repeats other tests over HTTP/2; the http2 stage of `make test-all` runs it, as does COMFYUME_TEST_SLOW=1")
	}
	runEach(t, isolationTests()...)
	runEach(t,
		// Limits.
		TestParticipantsLinksReachNothingInsideAndAreBounded, TestLargeDocument, TestBadPrompts, TestPromptsThatCannotBeTakenNow,
		TestTooManySockets, TestLargeWorkflowIsRewrittenAndResumes, TestDownloadDoesNotHoldWorkflowsInMemory,
		TestEndlessBody, TestSaveThatBreaksOffChangesNothing, TestTheLimitThatHoldsIsNamed, TestUploadSizes,
		TestRefusedUploadsLeaveNothing, TestSettingsAreBounded, TestBodiesInMemoryAreBounded, TestReplacingWithoutEndIsBounded,
		TestChangingWithoutEndIsBounded, TestUnfinishedUploadsAreBoundedAndGo, TestUploadGoesOnAfterTheGatewayDiedInAPart,
		TestDiskIsFullAndNobodyNotices, TestDiskQuotaSaysWhatToRemove, TestPictureThatPromisesTooMuch,
		TestExportsThatSendNothingHoldNoSlot, TestGuessesAreCountedByWhereTheyComeFrom,
		// Responses.
		TestStaticFiles, TestViewRanges, TestWorkGoesHome, TestComfysOwnSDK, TestPanicIsAnAnswer, TestDashboardPanics,
		TestDashboardFeed, TestDashboardFeedOfTheSignedOut, TestDashboardFeedAtTheEnd, TestGatewayThatIsBehindDoesNotRefuse,
	)
}

func isolationTests() []func(*testing.T) {
	return []func(*testing.T){
		TestNobodyReachesAnothersThings, TestWhoIsRefused, TestPathsThatClimb, TestShutOut, TestHeaders,
		TestWhatPeopleSavedIsTheirs, TestForeignNamesAreFoundAnywhere, TestOtherSitesPages, TestNoServiceWorkers,
		TestSignedInLastIsWhoSits, TestBearerToken, TestOnlyTheTabSteers, TestDashboardIsTheInstructors,
		TestAssistantIsNeverTheInstructorAndEndsWhenRemoved,
		TestWhoLooksChangesNothing, TestALookIsApart, TestALooksTextOpensNothingElse, TestALookEnds, TestNoRouteShowsNotesToALook,
		TestPostersAreCachedOnlyUnderTheirOwnersVersion, TestAnotherUserClearsTheBrowsersCache, TestBrowserForgetsTheOneBefore,
		TestCachedObjectInfoIsNeverStaleOrAnotherUsers, TestOtherUserDataIsNotStored, TestOwnModelIsItsOwnersAlone,
		TestNoClassReachesANeighboursFiles, TestResultsAsInputs, TestEveryWayToNameAFile, TestUploadNames, TestWorkflowNames,
		TestPackListsOfferOnlyTheUsersFiles, TestEmbeddingsAreListedAndAwaitedOnlyForTheirOwner, TestRgthreeListsSharedModelsAndTheCallersOwn,
		TestHandoutsAreOnesOwnToChange, TestTemplatesAreOnesOwnToChange, TestCountIsTheUsersOwnAndNeverTooLow,
		TestNodeWebFilesNeedLeave, TestPacksWaitForPermission, TestStaticFilesOfAPackAreServedAsApproved,
		TestPackCannotAddToRoutesOrToAnotherPack, TestPacksGetNoFolderThatTheGatewayUses,
		TestSecondPersonOpensTheirAddress, TestSignOut, TestTokensAreNotEchoed, TestTokensStayInMemory,
		TestFramesStayWithTheirUser, TestSocketsOfStrangers, TestPagesOfTheShutOut, TestPagesOfTheSignedOut, TestWhoLooksHearsWhatTheyHear,
		TestOnlyItsAudienceReachesAShare, TestShareWithoutWorkflowRevealsNothingOfIt,
	}
}

func runEach(t *testing.T, tests ...func(*testing.T)) {
	t.Helper()
	for _, test := range tests {
		name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
		t.Run(name[strings.LastIndexByte(name, '.')+1:], test)
	}
}

// Each dashboard window holds two streams, which together use all of a browser's HTTP/1.1 connections.
func TestThreeDashboardsShareOneHTTP2Connection(t *testing.T) {
	const streams = 3 * 2
	left := make(chan struct{}, streams)
	w := open(t, options{admin: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintln(w, r.URL.Path)
		if r.URL.Path == "/feed" {
			<-r.Context().Done()
			left <- struct{}{}
		}
	})})
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	conn, err := newHTTP2Transport(t).NewClientConn(ctx, "https", w.tlsAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	get := func(path string, status int, header ...string) io.ReadCloser {
		t.Helper()
		req, err := http.NewRequestWithContext(ctx, "GET", "https://"+w.tlsAddr+"/admin"+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.SetBasicAuth(string(boss), right+" of "+string(boss))
		req.Header["X-Padding"] = header
		resp, err := conn.RoundTrip(req)
		if err != nil || resp.ProtoMajor != 2 || resp.StatusCode != status || resp.Header.Get("Strict-Transport-Security") == "" {
			t.Fatalf("%s: %+v, %v", path, resp, err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		return resp.Body
	}
	var feeds []io.ReadCloser
	for range streams {
		feeds = append(feeds, get("/feed", 200))
	}
	get("/api/status", 431, strings.Repeat("x", 17<<10))
	if body, err := io.ReadAll(get("/api/status", 200)); err != nil || string(body) != "/api/status\n" {
		t.Errorf("a further request got %q, %v", body, err)
	}
	for _, feed := range feeds {
		if line, err := bufio.NewReader(feed).ReadString('\n'); err != nil || line != "/feed\n" {
			t.Errorf("a feed got %q, %v", line, err)
		}
		if err := feed.Close(); err != nil {
			t.Error(err)
		}
		within(t, "the handler of a closed feed ends without writing again", left)
	}
}
