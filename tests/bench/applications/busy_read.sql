SELECT title FROM busy WHERE id = 1;
