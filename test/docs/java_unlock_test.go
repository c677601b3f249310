package docs_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	// guardedUnlock is a release that depends on a question to Redis.
	guardedUnlock = regexp.MustCompile(`\b(isHeldBy\w+|isLocked|getHoldCount)\([^;]*\.unlock`)
	// javaUnlock is a release. Its group is not empty if a lost lock is caught right behind it.
	javaUnlock = regexp.MustCompile(`\.unlock\(\);(\s*\} catch \(IllegalMonitorStateException\b)?`)
	// multiLockVariable finds the name of a variable that gets a multi-lock.
	multiLockVariable = regexp.MustCompile(`(\w+) = [^;]*\b(getMultiLock|RedissonMultiLock)\(`)
)

// unlockFault says what is wrong with the releases of a Java program, or returns "".
func unlockFault(code string) string {
	if guardedUnlock.MatchString(code) {
		return "asks Redis before unlock(), and so can keep a lock for ever after an outage"
	}
	for _, match := range multiLockVariable.FindAllStringSubmatch(code, -1) {
		if strings.Contains(code, match[1]+".unlock()") {
			return "calls unlock() on a multi-lock, which keeps the other members if one throws"
		}
	}
	for _, match := range javaUnlock.FindAllStringSubmatch(code, -1) {
		if match[1] == "" {
			return "does not catch the IllegalMonitorStateException of unlock(), which hides the work's result"
		}
	}
	return ""
}

func TestJavaProgramsAlwaysUnlockAndCatchALostLock(t *testing.T) {
	t.Parallel()
	programs := make(map[string]string)
	for _, d := range documents(t) {
		for _, b := range d.blocks("java") {
			programs[fmt.Sprint(d.path, ":", b.line)] = b.code
		}
	}
	examples, err := filepath.Glob(filepath.Join(root, "examples", "*", "*.java"))
	require.NoError(t, err)
	require.NotEmpty(t, examples)
	for _, path := range examples {
		name, err := filepath.Rel(root, path)
		require.NoError(t, err)
		programs[name] = readDocument(t, name).text
	}
	require.Greater(t, len(programs), len(examples))
	for name, code := range programs {
		assert.Empty(t, unlockFault(code), name)
	}
}

func TestCheckOfJavaProgramsRefusesTheWrongReleases(t *testing.T) {
	t.Parallel()
	const caught = "try { lock.unlock(); } catch (IllegalMonitorStateException e) {}"
	assert.Empty(t, unlockFault(caught))
	for _, code := range []string{
		"if (lock.isHeldByCurrentThread()) lock.unlock();",
		"if (lock.isLocked() && lock.isHeldByCurrentThread()) {\n" + caught + "\n}",
		"finally { lock.unlock(); }",
		"RLock lock = client.getMultiLock(a, b);\n" + caught,
	} {
		assert.NotEmpty(t, unlockFault(code), code)
	}
}
