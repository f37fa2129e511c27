<?php
// What the PHP programs share: report() prints one check's line, and finish() exits with their result.
$failed = 0;

function report($check, $found, $expected) {
	global $failed;
	$failed += $found !== $expected;
	echo $found === $expected ? "ok $check\n" : "not ok $check: " . json_encode($found) . "\n";
}

function finish() {
	global $failed;
	exit($failed ? 1 : 0);
}
