<?php
// The application for PHP-FPM. real-backend.ts describes the files in its folder.
$folder = $_SERVER['BACKEND_FOLDER'];
if ($_SERVER['REQUEST_URI'] !== '/ready') {
    file_put_contents("$folder/journal", "$_SERVER[REQUEST_METHOD] $_SERVER[REQUEST_URI]\n", FILE_APPEND);
    [$slowdown, $errorRatio] = explode(' ', file_get_contents("$folder/behavior"));
    if (mt_rand() / (mt_getrandmax() + 1) < $errorRatio) {
        http_response_code(500);
    } else {
        $sleepMs = $_SERVER['HTTP_X_WORK_MS'] * $slowdown;
        $dueMs = hrtime(true) / 1e6 + $sleepMs;
        usleep((int) ($sleepMs * 1000));
        file_put_contents("$folder/journal", sprintf("%.2f\n", hrtime(true) / 1e6 - $dueMs), FILE_APPEND);
    }
}
header('Content-Length: 2');
echo 'ok';
