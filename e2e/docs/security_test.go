package docs

import (
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// proofs has the tests behind each claim of docs/reference/security.md, by the bold words that begin the claim.
var proofs = map[string][]string{
	"Install scripts": {
		"TestI3EverythingElseBootsItsOwnDisk",
		"TestUnknownMachinesAreServedAsConfigured",
		"TestI3OnlyAnArmedNodeGetsAnInstall",
		"TestP12AnArmedNodeGetsItsOwnScriptAndOnlyIt",
	},
	"A node without a BMC": {"TestI3AMachineWithoutABMCGetsItsScriptOnceAndAlone"},
	"A machine config":     {"TestI5AWrongMachineAtTheNodesAddressIsNotConfirmed", "TestI5AMachineThatTakesTheAddressMeanwhileGetsNoConfig"},
	"Power drivers":        {"TestTheInventoryOnlyGivesWhatTheDriverAllows", "TestAParameterIsOneArgumentAndNothingMore"},
	"A config URL": {
		"TestI3AConfigIsHandedToItsArmedNodeAlone",
		"TestI3AConfigGoesToTheNodesOwnAddressWhoeverAskedForItsScript",
		"TestEachBootHasATokenOfItsOwn",
		"TestATokenIsUsedUpByAWholeDownloadAndGivenBackByABrokenOne",
	},
	"A rogue DHCP server":  {"TestRivalIsNoticedOnAWire"},
	"Kernel and initramfs": {"TestSecureBootStartsWhatIsSignedAndNothingElse"},
	"Leases and transfer slots": {
		"TestFloodKeepsNoReservedMachineOut",
		"TestOneAbuserDoesNotTakeAllTransfers",
		"TestCaps",
		"TestSlowReadersLoseTheirPlace",
	},
	"Malformed requests": {"FuzzDecide", "FuzzWire", "FuzzParseRequest", "FuzzPath", "FuzzPackets", "TestResolve", "FuzzResolve"},
	"Markup in a serial": {
		"TestWhatMachinesSendIsHarmless",
		"TestNoPageHasAnythingInline",
		"TestAnUnknownMachineIsAFileThatTheInventoryTakes",
		"FuzzInventoryYAML",
	},
	"The password":                   {"TestUntrustedCertificateIsRefusedUnlessSaidOtherwise", "TestAnotherKeyThanThePinnedIsRefused"},
	"The first contact":              {"TestInitAndDiscoverPinTheKeyOfTheFirstContact", "TestOnlyAServersBMCInARangeGetsThePassword"},
	"Redirects and links":            {"TestRedirects", "TestAbsoluteReferencesStayOnTheBMC"},
	"A spoofed identity":             {"TestI1ABMCOfAnotherMachineIsNotTouched", "TestI1TwoBMCsWithOneBoardSerialFreezeBothNodes"},
	"A reported network boot":        {"TestLyingPatchIsFoundOutForEveryVendor", "TestI4RequestsOfTheNodeTellItsBootStage"},
	"An oversized response":          {"TestEndlessBodyIsCutOff", "TestSilentBMCIsBounded", "TestMoreMembersThanAServerHasAreRefusedAtOnce", "FuzzDocuments"},
	"Errors and traces":              {"TestSecretsStayOutOfLogTraceAndErrors", "TestTraceHidesSecretsWhereverTheyAre", "TestBMCSecretsAreNeverShown"},
	"A wrong password":               {"TestWrongPasswordIsTriedOnce", "TestI10AWrongPasswordIsTriedOnceByIPMI"},
	"Serial console output":          {"TestATapeIsBoundedPlainText", "TestI9LastWordsHaveNoTokenNorAPieceOfOne"},
	"Without credentials":            {"TestWhoMayDoWhat", "TestHealthTellsAliveFromReadyAndStrangersLittle"},
	"An exposed listener":            {"TestWhatWouldBeOpenToStrangersIsRefusedAtTheStart"},
	"The read-only token":            {"TestWhoMayDoWhat", "TestWhatACertificateMayDoIsInTheLists"},
	"The socket":                     {"TestTheSocketIsForItsOwnerWhateverItsMode"},
	"Failed logins":                  {"TestASourceHasTenLoginsAtOnceAndThenOneInSixSeconds", "TestWrongTokensHaveTheLimitOfTheLoginForm"},
	"Cross-site requests":            {"TestAForeignPageCannotActThroughTheBrowser", "TestAPageOfAnotherSiteCannotAsk", "TestALoginLeadsToAPathOfThisServer"},
	"A stolen session":               {"TestASessionEndsAfterItsLifeAndWhenItIsIdle", "TestWhatATokenLetInEndsWithIt"},
	"A login link":                   {"TestATicketWorksOnceAndForAMinute"},
	"Every action":                   {"TestAnAuditLineForEveryPostAndNoTokenAnywhere"},
	"Slow clients":                   {"TestASlowReaderIsCutOffAndKeepsNobodyWaiting", "TestOneStreamTooManyIsRefusedAndCanComeLater"},
	"Forged or replayed messages":    {"TestAMessageIsSignedAndTellsOfTheEvent"},
	"Messages":                       {"TestAReceiverThatCannotBeMeantIsRefusedAndNoSecretIsTold"},
	"The inventory is authoritative": {"TestOnlyCommitsSignedByAKeyToVerifyAreUsed", "TestTheDaemonFollowsSignedCommits"},
	"A running node": {
		"TestI2AConfiguredNodeIsNotTouched",
		"TestI11AnInstalledMachineThatIsSilentIsLeftAloneUnderEveryName",
		"TestI11ADaemonLeavesAClusterAloneThatWasRenamedAndRenumbered",
	},
	"An invalid inventory": {
		"TestAnInvalidCommitIsRefusedAndTheLastGoodOneGoesOn",
		"TestARestartGoesOnWithTheLastGoodGenerationOfAFolder",
		"TestADamagedCheckoutIsNotUsed",
	},
	"Names and labels": {"TestTabOffersNothingThatAShellWouldRun", "TestNoCommandSendsATerminalWhatOthersSay"},
	"Templates and files": {
		"TestATemplateThatNeverEndsIsRefusedWithItsLine",
		"TestATemplateThatNeverEndsIsTriedOnce",
		"TestMoreFilesThanAnInventoryMayHaveAreRefused",
		"FuzzTemplate",
	},
	"Commands, Jobs, host variables and files": {
		"TestTheDaemonRefusesACommitThatReachesForItsHost",
		"TestEachFieldNeedsAPermissionOfItsOwn",
		"TestAValueIsJudgedByWhatItLeadsTo",
		"TestEveryFieldOfTheInventoryIsCoveredOrKnownToBeHarmless",
	},
	"An unmerged commit": {
		"TestADaemonPlansNoUnmergedCommitByDefault",
		"TestOnlyTheValidHeadOfABranchIsInspected",
		"TestAnUnmergedCommitReachesNothingAndChangesNothing",
	},
	"Its machine configs": {
		"TestAProposalRunsNoCommandAndReadsNoOtherFileOfTheHost",
		"TestI9AProposalDecryptsOnlyWhatIsInUse",
		"TestI9AProposalLearnsNothingAboutSecretData",
	},
	"Its plan":                 {"TestI9AProposalLearnsNothingAboutSecretData", "TestI9ThePlanOfACommitQuotesNoNodeAndNoCheck"},
	"File errors":              {"TestI9NoFindingQuotesAFileThatWasNamedByMistake", "TestI9AnErrorHasNoSecretData", "TestI9AnUnknownKeyOfASecretPatchIsOnlyNamedIfTheRepositoryShowsIt"},
	"Recovery copies":          {"TestI25EveryStageSurvivesTheLossOfTheWorkingTree", "TestI25NewSecretsSurviveGitCleanAndTheLossOfTheCheckout"},
	"Rejections":               {"TestI9ARejectedSecretIsInNoOutputAndNotInTheState", "TestI9ARejectionHasObjectFieldAndReasonButNoValue"},
	"Checks":                   {"TestSecretsAreRefusedHoweverTheirVersionIsWritten"},
	"A kubeconfig from a node": {"TestAKubeconfigFromANodeNamesNoProgramAndNoFile"},
	"etcd snapshots":           {"TestI9TheDaemonBacksUpToS3ReportsAnOutageAndTellsNoKey", "TestTheAgeProgramDecryptsASnapshot"},
	"State, state backups, logs, events and metrics": {
		"TestI9TheStateHoldsNoMachineConfigAndNoToken",
		"TestI9NoSecretOfAClusterIsLoggedOrStored",
		"TestI9TheDaemonTellsNoSecret",
		"TestNothingOfAMachineConfigIsReturned",
		"TestI9NoTokenAndNoSecretIsLoggedWhenAConfigIsFetched",
	},
	"A daemon that lost leadership":   {"TestAControllerThatLostItsSessionIsFencedOff"},
	"Symlinks in the state directory": {"TestOnlyTheProgramsOwnFilesGoToTheOwnerOfTheirFolder"},
	"Dependencies":                    {"TestOnlyModulesWithAnAllowedLicencePass"},
	"A known vulnerability":           {"TestACalledVulnerabilityFails", "TestTheStandardLibraryIsToldOfAndFailsARelease"},
	"Talos images":                    {"TestARedirectFromHTTPSToHTTPIsRefused", "TestADamagedFileIsNeverServed"},
}

// A claim about what an attacker can do needs a test, and a test that was renamed or taken away proves nothing.
func TestEveryClaimAboutSecurityHasATestThatIsThere(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	_, section, _ := strings.Cut(userdocs.Text(t, root, "docs/reference/security.md"), "## Threat model")
	section, _, _ = strings.Cut(section, "\n## ")
	claimed := map[string]bool{}
	for _, claim := range regexp.MustCompile(`(?m)^- (?:\*\*)?([^*\n]+)`).FindAllStringSubmatch(section, -1) {
		if claimed[claim[1]] = true; len(proofs[claim[1]]) == 0 {
			t.Errorf("the claim %q has no test: add it to proofs", claim[1])
		}
	}
	tests := testNames(t)
	for claim, names := range proofs {
		if !claimed[claim] {
			t.Errorf("docs/reference/security.md has no claim that begins with %q", claim)
		}
		for _, name := range names {
			if !tests[name] {
				t.Errorf("%q: there is no %s", claim, name)
			}
		}
	}
}

// The architecture says that the tests of an invariant are found by its code.
func TestEveryInvariantHasATestWithItsCode(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	tested := map[string]bool{}
	code := regexp.MustCompile(`^Test(I\d+)[A-Z]`)
	for name := range testNames(t) {
		if found := code.FindStringSubmatch(name); found != nil {
			tested[found[1]] = true
		}
	}
	rows := regexp.MustCompile(`(?m)^\| (I\d+) \|`).FindAllStringSubmatch(userdocs.Text(t, root, "docs/contributing/architecture.md"), -1)
	if len(rows) == 0 || len(rows) != len(tested) {
		t.Errorf("docs/contributing/architecture.md has %d invariants, and tests name %d", len(rows), len(tested))
	}
	for _, row := range rows {
		if !tested[row[1]] {
			t.Errorf("no test has %s in its name", row[1])
		}
	}
}
