INSERT INTO busy (title) VALUES ('x');
